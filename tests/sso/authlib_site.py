#!/usr/bin/env python3
"""Web application that logs people in with Authlib, as its documentation shows for Flask.

Usage: authlib_site.py PORT DISCOVERY-URL

The client id and secret are in $QUORID_CLIENT_ID and $QUORID_CLIENT_SECRET.
"""

from __future__ import annotations

import os
import secrets
import sys
from typing import Any
from urllib.parse import urlencode

from authlib.integrations.flask_client import OAuth, OAuthError
from flask import Flask, redirect, session, url_for

app = Flask(__name__)
app.secret_key = secrets.token_bytes()
app.config["QUORID_CLIENT_ID"] = os.environ["QUORID_CLIENT_ID"]
app.config["QUORID_CLIENT_SECRET"] = os.environ["QUORID_CLIENT_SECRET"]
quorid = OAuth(app).register(
    "quorid",
    server_metadata_url=sys.argv[2],
    client_kwargs={"scope": "openid profile email groups", "code_challenge_method": "S256"},
)


def person() -> Any:
    return session.get("user", {})


def login() -> Any:
    return quorid.authorize_redirect(url_for("callback", _external=True))


def callback() -> Any:
    token = quorid.authorize_access_token()
    # The ID token and the user info endpoint must agree.
    user = quorid.userinfo(token=token)
    if differing := {name for name, value in user.items() if token["userinfo"].get(name) != value}:
        raise ValueError(f"the ID token differs: {differing}")
    session.update(user=user, id_token=token["id_token"], refresh_token=token["refresh_token"])
    return redirect(url_for("person"))


def renew() -> Any:
    try:
        token = quorid.fetch_access_token(grant_type="refresh_token", refresh_token=session["refresh_token"])
    except OAuthError as error:
        return {"error": error.error}, 401
    session["refresh_token"] = token["refresh_token"]
    return quorid.userinfo(token=token)


def logout() -> Any:
    home = url_for("person", _external=True)
    query = urlencode({"id_token_hint": session["id_token"], "post_logout_redirect_uri": home})
    session.clear()
    return redirect(f"{quorid.load_server_metadata()['end_session_endpoint']}?{query}")


for path, view in (("/", person), ("/login", login), ("/callback", callback), ("/renew", renew), ("/logout", logout)):
    app.add_url_rule(path, view_func=view)

if __name__ == "__main__":
    app.run("127.0.0.1", int(sys.argv[1]))
