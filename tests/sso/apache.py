"""Apache with mod_auth_openidc."""

from __future__ import annotations

import shutil
from typing import Any
from urllib.parse import quote, urlencode

from testkit.apps.app import App, read_json

CONFIG = """\
ServerRoot /usr/lib/apache2
ServerName 127.0.0.1
Listen 127.0.0.1:{port}
PidFile {folder}/pid
DefaultRuntimeDir {folder}
Mutex file:{folder}
ErrorLog /dev/stderr
DocumentRoot {folder}/site
User www-data
Group www-data
LoadModule mpm_event_module modules/mod_mpm_event.so
LoadModule authn_core_module modules/mod_authn_core.so
LoadModule authz_core_module modules/mod_authz_core.so
LoadModule authz_user_module modules/mod_authz_user.so
LoadModule include_module modules/mod_include.so
LoadModule auth_openidc_module modules/mod_auth_openidc.so

<Files ".ht*">
    Require all denied
</Files>

{settings}

OIDCInfoHook access_token
OIDCCABundlePath {folder}/ca.crt

<Location />
    Options +Includes
    SetOutputFilter INCLUDES
</Location>
"""
# Apache fills in what mod_auth_openidc tells it.
PAGE = """{
    "id": "<!--#echo var="REMOTE_USER" -->",
    "login name": "<!--#echo var="OIDC_CLAIM_preferred_username" -->",
    "name": "<!--#echo var="OIDC_CLAIM_name" -->",
    "mail": "<!--#echo var="OIDC_CLAIM_email" -->",
    "groups": "<!--#echo var="OIDC_CLAIM_groups" -->"
}
"""


class Apache(App):
    name = "apache"
    needs = ("apache2", "/usr/lib/apache2/modules/mod_auth_openidc.so")
    can_refresh = True
    gets_notices = True

    def start(self) -> None:
        settings = self.register()["settings"]
        site = self.folder / "site"
        site.mkdir()
        (site / "person").write_text(PAGE)
        shutil.copy(self.cluster.authority, self.folder / "ca.crt")
        config = self.folder / "apache.conf"
        config.write_text(CONFIG.format(port=self.port, folder=self.folder, settings=settings))
        self.background(["apache2", "-D", "FOREGROUND", "-f", config])

    def begin(self) -> None:
        self.browser.open(f"{self.url}/person")

    def person(self) -> dict[str, Any]:
        known = read_json(self.browser.page)
        assert self.browser.fetch(f"{self.url}/.htpasswd").status == 403, "the site's own rule is lost"
        return {**known, "groups": known["groups"].split(",")}

    def log_out(self) -> bool:
        self.browser.open(f"{self.url}/login?logout={quote(self.url + '/')}")
        return True

    def refresh(self) -> bool:
        old = self.access_token()
        query = urlencode({"refresh": f"{self.url}/person", "access_token": old})
        self.browser.click(f"{self.url}/login?{query}")
        return "error_code" not in self.browser.page.url and self.access_token() != old

    def access_token(self) -> str:
        token: str = read_json(self.browser.fetch(f"{self.url}/login?info=json"))["access_token"]
        return token
