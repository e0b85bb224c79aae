"""Serves SCIM at /scim/v2 on the loopback address, for the bearer token $SCIM_TOKEN.

python -m products.django_site django-scim2|django-scim2-server PORT DATABASE
"""

from __future__ import annotations

import os
import secrets
import sys
from collections.abc import Callable
from typing import Any

from django.conf import settings
from django.contrib.auth import get_user_model
from django.core.management import call_command
from django.core.servers.basehttp import run
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, HttpResponse
from django.urls import include, path

View = Callable[[HttpRequest], HttpResponse]
DJANGO_APPS = ["django.contrib.contenttypes", "django.contrib.auth"]

urlpatterns: list[object] = []


def main() -> None:
    package, port, database = sys.argv[1:]
    own: dict[str, Any]
    if package == "django-scim2":
        routes = "django_scim.urls"
        own = {
            "INSTALLED_APPS": [*DJANGO_APPS, "django_scim", "products.django_site"],
            "AUTH_USER_MODEL": "django_site.User",
            # The project's models have no migrations, so those that they refer to can have none either.
            "MIGRATION_MODULES": {"auth": None, "contenttypes": None},
            "SCIM_SERVICE_PROVIDER": {
                "SCHEME": "http",
                "NETLOC": f"127.0.0.1:{port}",
                "GROUP_MODEL": "products.django_site.models.Group",
                "AUTHENTICATION_SCHEMES": [{"type": "oauthbearertoken", "name": "Token", "description": "Token"}],
            },
        }
    else:
        routes = "django_scim2_server.urls"
        own = {"INSTALLED_APPS": [*DJANGO_APPS, "django_scim2_server"]}
    sqlite = {"ENGINE": "django.db.backends.sqlite3", "NAME": database}
    settings.configure(
        ALLOWED_HOSTS=["127.0.0.1"],
        DATABASES={"default": sqlite | {"OPTIONS": {"init_command": "PRAGMA synchronous = OFF", "timeout": 60}}},
        DEFAULT_AUTO_FIELD="django.db.models.AutoField",
        MIDDLEWARE=[f"{__name__}.authenticate"],
        ROOT_URLCONF=__name__,
        SECRET_KEY=secrets.token_urlsafe(),
        **own,
    )
    application = get_wsgi_application()
    urlpatterns.append(path("scim/v2/", include(routes)))
    call_command("migrate", run_syncdb=True, verbosity=0)
    run("127.0.0.1", int(port), application, threading=True)


def authenticate(view: View) -> View:
    """Middleware that lets the token's owner act as a superuser."""

    def serve(request: HttpRequest) -> HttpResponse:
        if request.headers.get("Authorization") != f"Bearer {os.environ['SCIM_TOKEN']}":
            return HttpResponse(status=401)
        request.user = get_user_model()(username="provisioner", is_superuser=True)
        return view(request)

    return serve


if __name__ == "__main__":
    main()
