"""The clients of `integrations-*`: machines, agents, SAML apps, and people who come from a provider."""

import base64
import hashlib
import html
import json
import re
import ssl
import uuid
import zlib
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Self
from urllib.parse import parse_qsl, urlencode, urlsplit
from xml.etree import ElementTree

from answers import Json
from authenticators import ISSUER, openssl
from client import RUN_CLAIMS, SCOPES, Client, Fields
from jose import encoded, is_signed, signed

from testkit.browser import Navigation

AGENT = "https://assistant.example.org/client.json"
LOCAL_REDIRECTS = {
    "CloudDesktop": "http://127.0.0.1:8000",
    AGENT: "http://127.0.0.1:8001/in",
    "agents": "http://127.0.0.1:8002/in",
}
# Claims that differ by run: in a token of a stored login, and in one of a new login.
OF_RUN = (*RUN_CLAIMS, "rev")
OF_LOGIN = (*OF_RUN, "auth_time", "sid", "grant_id", "kid", "updated_at")


class IntegrationsClient(Client):
    def redirect_uri(self, app: str) -> str:
        return LOCAL_REDIRECTS.get(app, f"https://{app.lower()}.example.org/callback")

    def access(self, tokens: Json, without: Sequence[str] = OF_LOGIN) -> Json:
        """The access token in an answer of the token endpoint, or the error."""
        return tokens.get("error") or self.claims(tokens["access_token"], without)

    def login_at(self, app: str) -> Json:
        """The ID token of a new login."""
        return self.claims(self.open_app(app, SCOPES)["id_token"], OF_LOGIN)

    def call_billing(self, app: str) -> Json:
        return self.access(self.open_app(app, "billing:read billing:write"))

    def by_refresh_token(self, app: str, grant: str) -> Json:
        return self.access(self.refresh(app, self.cluster.kept[grant]["refresh_token"]).json(), OF_RUN)

    def by_secret(self, secret: str) -> Json:
        return self.access(self.as_app("reports", "token", secret, grant_type="client_credentials").json())

    def by_key(self, algorithm: str) -> Json:
        claims = {"iss": "signer", "sub": "signer", "aud": ISSUER, "jti": str(uuid.uuid4())}
        return self.by_assertion("signer", self._assertion("client", algorithm, claims))

    def by_workload(self, subject: str) -> Json:
        claims = {"iss": "https://kubernetes.default.svc", "sub": subject, "aud": [ISSUER]}
        return self.by_assertion("pod", self._assertion("k8s", "RS256", claims))

    def by_assertion(self, app: str, assertion: str) -> Json:
        kind = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"
        form = {"grant_type": "client_credentials", "client_assertion_type": kind, "client_assertion": assertion}
        return self.access(self.as_app(app, "token", **form).json())

    def by_exchange(self, token: str) -> Json:
        form = {
            "grant_type": "urn:ietf:params:oauth:grant-type:token-exchange",
            "subject_token": token,
            "subject_token_type": "urn:ietf:params:oauth:token-type:access_token",
            "resource": "https://billing.example.org",
        }
        return self.access(self.as_app("orders", "token", **form).json(), (*OF_RUN, "lifetime"))

    def register(self, app: str) -> Json:
        """The client id of an agent that registers with this app's redirect URI."""
        metadata = {"redirect_uris": [self.redirect_uri(app)], "token_endpoint_auth_method": "none"}
        request = Navigation(f"{ISSUER}/oauth2/register", "POST", json.dumps(metadata), content_type="application/json")
        return self.send(request).json()["client_id"]

    def icons(self) -> list[str]:
        """The icons on the page of a person's apps."""
        paths = re.findall(r'src="(/login/icon[^"]*)', self.get("/console/apps").text)
        return [self.get(html.unescape(path)).text for path in paths]

    def log_in_by_provider(self, provider: str, person: str, **claims: Json) -> Self:
        page = self.get(f"/login/provider/{provider}")
        query = dict(parse_qsl(urlsplit(page.refresh or page.headers["Location"]).query))
        mail = {"email": f"{person}@partner.example", "email_verified": True}
        claims = {"sub": f"id-{person}", "name": person.title(), "nonce": query["nonce"], **mail, **claims}
        answer = urlencode({"code": encoded(json.dumps(claims).encode()), "state": query["state"]})
        self.visit(f"{query['redirect_uri']}?{answer}")
        return self

    def saml_certificates(self) -> list[str]:
        metadata = ElementTree.fromstring(self.get("/saml/metadata").text)
        certificates = [base64.b64decode(element.text or "") for element in metadata.iterfind(".//{*}X509Certificate")]
        return [hashlib.sha256(certificate).hexdigest() for certificate in certificates]

    def saml_login(self, entity: str) -> Json:
        """What a response says, and the certificate whose key has signed its assertion."""
        instant = datetime.fromtimestamp(self.cluster.now(), UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        request = (
            '<AuthnRequest xmlns="urn:oasis:names:tc:SAML:2.0:protocol" '
            f'ID="_1" Version="2.0" IssueInstant="{instant}">'
            f'<Issuer xmlns="urn:oasis:names:tc:SAML:2.0:assertion">{entity}</Issuer></AuthnRequest>'
        )
        query = urlencode({"SAMLRequest": base64.b64encode(zlib.compress(request.encode(), wbits=-15))})
        field = re.findall(r'name="SAMLResponse" value="([^"]*)', self.visit(f"/saml/sso?{query}").text)[0]
        text = base64.b64decode(html.unescape(field)).decode()
        response = ElementTree.fromstring(text)
        assertion = response.findall("{*}Assertion")[0]
        subject = assertion.findall(".//{*}NameID")[0]
        certificate = base64.b64decode(assertion.findtext(".//{*}X509Certificate", ""))
        signature = base64.b64decode(assertion.findtext(".//{*}SignatureValue", ""))
        # The last signature is that of the assertion.
        prefix, info = re.findall(r"<(\w+):SignedInfo[^>]*>(.*?)</\1:SignedInfo>", text, re.S)[-1]
        info = f'<{prefix}:SignedInfo xmlns:{prefix}="http://www.w3.org/2000/09/xmldsig#">{info}</{prefix}:SignedInfo>'
        attributes = assertion.iterfind(".//{*}Attribute")
        return {
            "destination": response.get("Destination"),
            "audience": assertion.findtext(".//{*}Audience"),
            "subject": [subject.text, subject.get("Format")],
            "attributes": {attribute.get("Name"): [value.text for value in attribute] for attribute in attributes},
            "certificate": hashlib.sha256(certificate).hexdigest(),
            "verified": is_signed(self._key_of(certificate), ElementTree.canonicalize(info).encode(), signature),
        }

    def _key_of(self, certificate: bytes) -> Fields:
        self.cluster.write("saml.crt", ssl.DER_cert_to_PEM_cert(certificate))
        modulus = openssl("x509", "-in", self.cluster.directory / "saml.crt", "-noout", "-modulus").decode()
        return {"kty": "RSA", "n": encoded(bytes.fromhex(modulus.removeprefix("Modulus="))), "e": "AQAB"}

    def _assertion(self, owner: str, algorithm: str, claims: Json) -> str:
        now = int(self.cluster.now())
        key = self.cluster.directory / f"{owner}-{algorithm}.pem"
        return signed(key, algorithm, claims | {"iat": now, "exp": now + 3_000})
