"""Converts the output of `app show` and `app list` to the form that the released programs have recorded."""

from answers import Json

TEXTS = """access_token_lifetime api display_name id_token_lifetime keys_url logout_notice_address
    refresh_token_lifetime saml_entity saml_key saml_relay_state saml_scope settings signing_algorithm subject"""


def as_released(app: Json) -> Json:
    """The same facts under the recorded keys. The output of a released program stays as it is."""
    if not isinstance(app, dict) or "allowed_flows" not in app:
        return app
    attributes = app["attributes"]
    requested = attributes.get("saml_requested_attribute", [])
    secrets = [
        secret | {key: secret[key] or "" for key in ("label", "expire_time", "last_use_day")}
        for secret in app.get("secrets", [])
    ]
    return (
        app
        | {key: app.get(key) or "" for key in TEXTS.split()}
        | {
            "address": f"{app['url']}/" if app["url"] else attributes.get("app_address", ""),
            "api_scopes": grants(app["scopes"]),
            "roles": grants(app["roles"]),
            "disabled": attributes.get("disabled", False),
            "everybody": bool(app["everybody"]),
            "flows": app["allowed_flows"],
            "kinds": kinds(app),
            "pkce": app["pkce"] or (app["public"] and not attributes.get("pkce_optional", False)),
            "saml_requested_attributes": requested,
            "secrets": secrets,
            "token_format": attributes.get("token_format", ""),
        }
    )


def grants(groups: dict[str, list[str]]) -> Json:
    return [{"name": name, "groups": groups[name]} for name in sorted(groups)]


def kinds(app: Json) -> list[str]:
    is_agent = app["registration"] or any(alias.startswith("https://") for alias in app["client_ids"])
    applies = {
        "app": bool(app["redirect_uris"] or app["redirect_patterns"]),
        "agent": is_agent and bool(app["redirect_uris"]),
        "api": bool(app["api"]),
        "machine": app["kind"] == "m2m" or "client_credentials" in app["allowed_flows"],
    }
    return [kind for kind in applies if applies[kind]]
