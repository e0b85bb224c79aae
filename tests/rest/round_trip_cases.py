"""Values for every field of every resource, and the reasons why some fields have none."""

from __future__ import annotations

import base64
import random
import string
from dataclasses import dataclass, field

from populated import JWKS, LOGO, PASSWORD, Json, Site
from round_trip_peers import BUCKET_HOST, Peers

# The key of `JWKS`, as DER.
CLIENT_KEY = (
    "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEMKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D7gS2XpJFbZiItSs3m9+9Ue6GnvHw/GW2ZZaV"
    "tszggXIw=="
)
SSH_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"
# Public keys from the README of age.
RECIPIENTS = [
    "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p",
    "age1lggyhqrw2nlhcxprm67z43rta597azn8gknawjehu9d9dl0jq3yqqvfafg",
]
WEBHOOK_SECRET = "whsec_" + base64.b64encode(bytes(range(32))).decode()
# Text that TOML, JSON, CSV, HTML or a parser of flags could mistake for its own syntax.
AWKWARD = ['"', "'", "\\", "=", ",", ";", "#", "<b>", "&amp;", "%20", "+", "[x]", "é", "日本", "null", "a b"]


@dataclass(frozen=True)
class Case:
    """Fields that are set together, and then reset to those of the base. A key may be `attributes.NAME`."""

    given: Json
    # Stored fields that follow from the given ones.
    implied: Json = field(default_factory=dict)
    # Fields that no other case of a combination may set.
    excludes: tuple[str, ...] = ()

    def conflicts(self, other: Case) -> bool:
        mine, theirs = set(self.given | self.implied), set(other.given | other.implied)
        return bool(mine & {*theirs, *other.excludes} or theirs & set(self.excludes))


@dataclass(frozen=True)
class Kind:
    # Path of one resource in the OpenAPI document.
    template: str
    # Path at which it is created. Settings have none.
    collection: str | None
    # Key in a file for `quorid apply`.
    table: str | None
    # Command that changes it.
    command: str
    # Message from which flags and the form are derived.
    message: str | None = None
    # Path of the derived form, below `/console`.
    form: str | None = None
    # Fields that have no values, each with the reason.
    unset: dict[str, str] = field(default_factory=dict)
    # Stored fields that change, but are never empty.
    required: dict[str, str] = field(default_factory=dict)
    # Stored fields that an export does not take to another cluster.
    uncopied: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Resource:
    kind: Kind
    # Fields that identify it, in the order of its path.
    identity: Json
    base: Json
    cases: list[Case]

    @property
    def path(self) -> str:
        return "/".join([self.kind.template.partition("/{")[0], *self.identity.values()])


IDENTIFIES = "It identifies the resource."
OPTION = "It is an option of the request, and is not stored."
NEW_ONLY = "It is a shorthand for a new resource, and is not stored."
CREDENTIAL = "Credentials are neither shown nor exported."
IMAGE = "An export has no images."
ACCOUNT_INPUTS = {"password": CREDENTIAL, "password_hash": CREDENTIAL, "assign_posix_number": OPTION}

APP = Kind(
    "/apps/{name}",
    "/apps",
    "app",
    "app modify",
    "App",
    unset={"name": IDENTIFIES}
    | dict.fromkeys(["preset", "tenant", "metadata", "document", "document_content"], NEW_ONLY),
    required={"saml_entity": "A SAML app cannot become an OIDC app."},
    uncopied={"saml_key": "Each cluster has its own signing keys."},
)
PROVIDER = Kind(
    "/providers/{name}",
    "/providers",
    "provider",
    "provider modify",
    "UpdateProviderRequest",
    "providers/{name}",
    unset={"name": IDENTIFIES, "tenant": "It selects an issuer at Microsoft, which the server would contact."},
    required={
        "issuer": "Only presets for servers on the internet have a default.",
        "preset": "The users' links depend on it, so only another preset replaces it, such as `oidc`.",
    },
)
SOURCE = Kind(
    "/sources/{name}",
    "/sources",
    "source",
    "source modify",
    "UpdateSourceRequest",
    "sources/{name}/edit",
    unset={"name": IDENTIFIES, "skip_test": OPTION},
    required={"urls": "An LDAP source cannot become a file source."},
)
TARGET = Kind(
    "/provisioning-targets/{app}/{protocol}",
    "/provisioning-targets",
    "receiver",
    "provisioning modify",
    "UpdateTargetRequest",
    unset={"app": IDENTIFIES, "protocol": IDENTIFIES, "preset": NEW_ONLY, "paused": OPTION},
    required={"url": "A target without a URL is deleted."},
)
EMAIL = Kind(
    "/email",
    None,
    "mail",
    "email set",
    "UpdateEmailRequest",
    "mail/server",
    unset={"skip_test": OPTION},
    required=dict.fromkeys(["server", "from"], "Email settings without it are deleted."),
)
BACKUPS = Kind(
    "/backups", None, "backups", "backup set", "UpdateBackupsRequest", "backups/settings", {"skip_test": OPTION}
)
APPEARANCE = Kind(
    "/sso/appearance", None, "sso", "sso modify", "Appearance", uncopied={"logo": IMAGE, "dark_logo": IMAGE}
)
GROUP = Kind(
    "/groups/{name}", "/groups", "group", "group modify", unset={"name": IDENTIFIES, "assign_posix_number": OPTION}
)
SERVICE = Kind(
    "/service-accounts/{name}",
    "/service-accounts",
    "service",
    "service modify",
    unset={"name": IDENTIFIES} | ACCOUNT_INPUTS,
)
USER = Kind(
    "/users/{name}",
    "/users",
    None,
    "user modify",
    unset={"username": IDENTIFIES, "invite": OPTION} | ACCOUNT_INPUTS,
    required={"full_name": "Every user has one."},
)


def each(values: Json) -> list[Case]:
    """Returns a case for each field."""
    return [Case({key: value}) for key, value in values.items()]


def attributes(**values: object) -> list[Case]:
    return each({f"attributes.{name}": value for name, value in values.items()})


class Values:
    """Source of the resources, with new random values at each call. Only the mocks' URLs are ever contacted."""

    def __init__(self, rng: random.Random, site: Site, peers: Peers) -> None:
        self.rng = rng
        self.site = site
        self.peers = peers
        self.saml_key = site.api.get("/sso")["saml_keys"][0]["id"]

    def resources(self) -> list[Resource]:
        return [*self.apps(), *self.providers(), *self.sources(), *self.targets(), *self.settings(), *self.objects()]

    def word(self) -> str:
        return "".join(self.rng.choices(string.ascii_lowercase, k=8))

    def text(self) -> str:
        return "".join([self.word(), *self.rng.sample(AWKWARD, 4), self.word()])

    def url(self) -> str:
        return f"https://{self.site.closed}/{self.word()}"

    def some(self, *choices: str) -> list[str]:
        return self.rng.sample(choices, self.rng.randint(1, len(choices)))

    def minutes(self) -> str:
        return f"{self.rng.randint(16, 59)}m"

    def apps(self) -> list[Resource]:
        def for_users() -> list[Case]:
            return [
                *each({"display_name": self.text(), "url": self.url()}),
                Case({"groups": self.some("staff", "engineers"), "everybody": False}),
                *each({"roles": {self.word(): self.some("staff", "engineers")}, "group_filter": [f"{self.word()}-*"]}),
                *attributes(description=self.text(), needs_second_factor=True),
            ]

        switches = ["consent", "pkce", "dpop", "pushed_requests", "path_wildcards", "plain_http"]
        oidc = {
            "logout_uris": [self.url(), self.url()],
            "logout_notice_address": self.url(),
            "flows": ["authorization_code", *self.some("refresh_token", "device_code")],
            "id_token_lifetime": self.minutes(),
            "refresh_token_lifetime": self.minutes(),
            "signing_algorithm": "ES256",
            "claims": {self.word(): "department", self.word(): "title"},
            "staff_claims": {self.word(): "employee_number"},
            "mapped_claims": [f"{self.word()}.roles={{roles}}", f"{self.word()}={self.word()}"],
            "subject": self.rng.choice(["email", "username", "former_subject"]),
            "client_ids": [self.word().title(), self.word()],
            "calls": ["billing"],
        }
        oidc_cases = [
            *for_users(),
            *each(oidc | dict.fromkeys(switches, True)),
            Case({"public": True}, excludes=("api",)),
            Case({"api": self.url()}),
        ]
        saml = {
            "saml_attributes": [f"{self.word()}={{email}}", f"{self.word()}={{name}}"],
            "saml_scope": f"{self.word()}.test",
            "saml_relay_state": self.text(),
            "saml_strict": True,
            "saml_key": self.saml_key,
            "saml_entity": self.url(),
        }
        login = {"redirect_uris": ["https://portal.test/callback"], "everybody": True}
        api_cases = [
            *each({"api": self.url(), "access_token_lifetime": self.minutes(), "dpop": True}),
            Case({"scopes": {f"{self.word()}:read": self.some("staff", "engineers"), f"{self.word()}:ping": []}}),
            Case({"redirect_uris": [self.url(), self.url()]}),
        ]
        m2m_cases = [
            Case({"keys": [CLIENT_KEY]}, excludes=("keys_url",)),
            *each({"keys_url": self.url(), "endpoint_audience": True, "workloads": [f"k8s:{self.word()}"]}),
        ]
        saml_base = login | {"saml_entity": "https://desk.test/saml", "saml_strict": False}
        public = {"redirect_uris": ["http://127.0.0.1/tool"], "everybody": True, "public": True}
        api_base = {"api": "https://stock.test", "everybody": True, "signing_algorithm": "ES256"}
        return [
            Resource(APP, {"name": "portal"}, login, oidc_cases),
            Resource(APP, {"name": "tool"}, public, [Case({"registration": True, "consent": True})]),
            Resource(APP, {"name": "desk"}, saml_base, [*for_users(), *each(saml)]),
            Resource(APP, {"name": "stock"}, api_base, api_cases),
            Resource(APP, {"name": "robot"}, {"calls": ["billing"]}, m2m_cases),
        ]

    def providers(self) -> list[Resource]:
        domain = f"{self.word()}.test"
        login = {
            "display_name": self.text(),
            "issuer": f"{self.peers.web}/{self.word()}",
            "scopes": [self.word(), self.word()],
            "trusted_amr": self.some("mfa", "hwk"),
            "quirks": self.some("no_userinfo", "no_auth_time", "no_profile_scope", "no_email_scope", "form_post"),
            "link_by": "oid=backup",
        }
        login_cases = [
            *each(login | dict.fromkeys(["allow_local_logins", "allow_guests", "confirm_names"], True)),
            Case({"preset": "gitlab", "display_name": self.text()}),
            Case({"admits": [f"groups={self.word()}", f"email_domain={domain}"], "create_accounts": True}),
            Case({"domains": [domain]}, {"admits": [f"email_domain={domain}"]}),
            Case({"organisations": ["acme"]}, {"admits": ["groups=acme"]}),
        ]
        client = {"client_id": "quorid", "client_secret": PASSWORD}
        workload_cases = [Case({"keys": JWKS}, excludes=("client_id",)), Case(client | {"client_id": self.word()})]
        return [
            Resource(
                PROVIDER,
                {"name": "partner"},
                {"issuer": f"{self.peers.web}/partner", "preset": "oidc"} | client,
                login_cases,
            ),
            Resource(PROVIDER, {"name": "jobs"}, {"issuer": f"{self.peers.web}/jobs"}, workload_cases),
        ]

    def sources(self) -> list[Resource]:
        # The LDAP source stays paused, so that it creates no users.
        base = {"urls": [f"ldaps://127.0.0.1:{self.peers.ldaps_port}"], "paused": True}
        connections = [
            Case({"urls": [f"ldaps://{host}:{self.peers.ldaps_port}" for host in ("localhost", "127.0.0.1")]}),
            Case({"urls": [f"ldap://127.0.0.1:{self.peers.ldap_port}"], "without_tls": True}, excludes=("ca",)),
            Case({"bind_dn": f"cn={self.word()},dc=corp", "bind_password": PASSWORD}),
        ]
        values = {
            "every": self.minutes(),
            "ca": self.peers.certificate,
            "base": f"ou={self.word()},dc=corp",
            "user_filter": f"(&(objectClass=person)(!(uid={self.word()})))",
            "group_filter": f"(cn={self.word()})",
            "mappings": ["departmentNumber=department"],
            "ignored": self.some("title", "telephoneNumber"),
            "store_passwords": True,
        }
        return [
            Resource(SOURCE, {"name": "directory"}, base, [*connections, *each(values)]),
            Resource(SOURCE, {"name": "payroll"}, {}, each({"every": self.minutes(), "paused": True})),
        ]

    def targets(self) -> list[Resource]:
        scim = {
            "url": self.url(),
            "user_name": self.rng.choice(["username", "email"]),
            "lacks": self.some("groups", "patch", "member_filter"),
        }
        scim_cases = [
            *each(scim | dict.fromkeys(["adopt", "delete", "brake_creation"], True)),
            Case({"token_address": self.url(), "client_id": self.word(), "scopes": [self.word(), self.word()]}),
        ]
        url = f"https://{self.site.closed}/in"
        webhook = {"url": url, "secret": WEBHOOK_SECRET, "header": "X-Key: 1"}
        webhook_cases = each({"url": self.url(), "events": sorted(self.some("app_login", "denial", "login"))})
        return [
            Resource(TARGET, {"app": "gitea", "protocol": "scim"}, {"url": url, "secret": PASSWORD}, scim_cases),
            Resource(TARGET, {"app": "gitea", "protocol": "webhook"}, webhook, webhook_cases),
        ]

    def settings(self) -> list[Resource]:
        email = {"server": f"127.0.0.1:{self.peers.smtp_port}", "from": "id@corp.test"}
        login = {"user": self.word(), "secret": PASSWORD}
        email_cases = [
            *each({"server": f"localhost:{self.peers.smtp_port}", "from": f"{self.word()}@corp.test"}),
            *each({"tls": "none", "invitations_per_minute": self.rng.randint(1, 500)}),
            Case(login),
            Case(login | {"token_address": f"{self.peers.web}/token", "client_id": self.word(), "scope": "a b"}),
        ]
        bucket = {"bucket": f"{self.peers.web}/backups/{self.word()}", "recipients": RECIPIENTS[:1]}
        key = {"access_key": self.word(), "secret": PASSWORD}
        backup_cases = [
            *each({"every_minutes": self.rng.randint(60, 900), "keep": self.rng.randint(8, 50)}),
            Case({"recipients": self.some(*RECIPIENTS)}),
            Case(bucket | key),
            Case(
                bucket
                | key
                | {"bucket": f"http://{BUCKET_HOST}/{self.word()}", "region": "eu-west-1", "virtual_hosted": True}
            ),
            Case(bucket | {"role": "web-identity"}),
        ]
        appearance = {
            "accent": f"#{self.rng.randrange(1 << 24):06x}",
            **dict.fromkeys(["logo", "dark_logo"], LOGO),
            **{key: self.text() for key in ("name", "help_contact", "invitation_text")},
            **{key: self.url() for key in ("privacy_url", "terms_url", "imprint_url")},
        }
        return [
            Resource(EMAIL, {}, email, email_cases),
            Resource(BACKUPS, {}, {}, backup_cases),
            Resource(APPEARANCE, {}, {}, each(appearance)),
        ]

    def objects(self) -> list[Resource]:
        def common() -> list[Case]:
            return attributes(description=f"{self.text()}\n{self.text()}", posix_number=self.rng.randint(10**6, 10**7))

        def account() -> list[Case]:
            return [
                *common(),
                Case({"disabled": True}),
                *attributes(ssh_public_key=[SSH_KEY], home=f"/home/{self.word()}", shell="/bin/sh", gecos=self.word()),
                *attributes(valid_from="2020-02-29T12:00:00Z", expires="2099-12-31T18:00:00Z"),
            ]

        group_cases = [
            *common(),
            *attributes(needs_second_factor=True, takes_requests=True),
            # An export lists the users only of a group that has a role.
            Case({"members": self.some("cy", "dee"), "attributes.role": ["reader"]}),
            *each({"member_services": ["backup"], "member_groups": self.some("engineers", "staff")}),
        ]
        email = f"{self.word()}@corp.test"
        user_cases = [
            *account(),
            Case({"full_name": self.text()}),
            Case({"email": email}, {"attributes.email": [email]}),
            *attributes(**{name: self.text() for name in ("given_name", "family_name", "title", "department")}),
            *attributes(employee_number=self.word(), locale="pt-BR", zone="Europe/Lisbon", never_dormant=True),
            *attributes(phone=["+351 21 000 0000", "+351 21 000 0001"], login_alias=[f"{self.word()}@ad.test"]),
        ]
        return [
            Resource(GROUP, {"name": "crew"}, {}, group_cases),
            Resource(SERVICE, {"name": "cron"}, {}, account()),
            Resource(USER, {"username": "flo"}, {"full_name": "Flo"}, user_cases),
        ]
