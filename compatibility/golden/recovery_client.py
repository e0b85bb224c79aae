"""The clients of `recovery-*`: apps with `acr` levels, SAML apps that log out, and a SCIM client."""

import base64
import hashlib
import html
import json
import re
import zlib
from datetime import UTC, datetime
from urllib.parse import urlencode
from xml.etree import ElementTree

from answers import Json
from authenticators import ISSUER, openssl
from client import VERIFIER
from integrations_client import IntegrationsClient
from jose import encoded
from stored_cluster import Failed

from testkit.browser import Navigation, Page

RSA_SHA256 = "http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"


class RecoveryClient(IntegrationsClient):
    def id_token(self, app: str, **parameters: str) -> str | None:
        """The ID token of a new login with these parameters, or None if the login is denied."""
        challenge = encoded(hashlib.sha256(VERIFIER.encode()).digest())
        query = {"client_id": app, "redirect_uri": self.redirect_uri(app), "response_type": "code"}
        query |= {"scope": "openid offline_access", "code_challenge": challenge, "code_challenge_method": "S256"}
        query |= parameters
        try:
            code = self.authorize(query, query["redirect_uri"])["code"]
        except (Failed, KeyError):
            return None
        form = {"code": code, "redirect_uri": query["redirect_uri"], "code_verifier": VERIFIER}
        return str(self.as_app(app, "token", grant_type="authorization_code", **form).json()["id_token"])

    def saml_logout(self, app: str, signer: str) -> Page:
        """Sends a logout request for the stored session of an app, signed with the key of `signer`.

        Returns the page that the browser shows. It does not follow a redirect back to the app.
        """
        session = self.cluster.kept["saml"][app]
        instant = datetime.fromtimestamp(self.cluster.now(), UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        request = (
            '<p:LogoutRequest xmlns:p="urn:oasis:names:tc:SAML:2.0:protocol" '
            'xmlns="urn:oasis:names:tc:SAML:2.0:assertion" '
            f'ID="_1" Version="2.0" IssueInstant="{instant}" Destination="{ISSUER}/saml/slo">'
            f"<Issuer>https://{app}.example.org/sp</Issuer><NameID>{session['name']}</NameID>"
            f"<p:SessionIndex>{session['index']}</p:SessionIndex></p:LogoutRequest>"
        )
        deflated = zlib.compress(request.encode(), wbits=-15)
        query = urlencode({"SAMLRequest": base64.b64encode(deflated), "SigAlg": RSA_SHA256})
        self.cluster.write("saml.query", query)
        key = self.cluster.directory / f"{signer}-RS256.pem"
        signature = openssl("dgst", "-sha256", "-sign", key, self.cluster.directory / "saml.query")
        url = f"{ISSUER}/saml/slo?{query}&{urlencode({'Signature': base64.b64encode(signature)})}"
        self.follow_until(f"https://{app}.example.org/", Navigation(url))
        return self.page

    def saml_logout_chain(self, app: str, next_app: str) -> Json:
        """Logs out at one app, and describes the logout request for the other app of the session."""
        field = re.search(r'name="SAMLRequest" value="([^"]*)', self.saml_logout(app, app).text)
        if not field:
            return {"goes to": None, "still in": self.who()}
        request = ElementTree.fromstring(base64.b64decode(html.unescape(field[1])))
        session = {"name": request.findtext("{*}NameID"), "index": request.findtext("{*}SessionIndex")}
        return {
            "goes to": request.get("Destination"),
            "names the session": session == self.cluster.kept["saml"][next_app],
            "still in": self.who(),
        }

    def scim_enable(self, name: str) -> int:
        """The status of the SCIM client's request to enable a user."""
        path = f"/scim/v2/Users/{self.cluster.json('lookup', name)[0]['id']}"
        patch = {
            "schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"],
            "Operations": [{"op": "replace", "path": "active", "value": True}],
        }
        token = self.cluster.kept["token of okta"]
        request = Navigation(ISSUER + path, "PATCH", json.dumps(patch), content_type="application/scim+json")
        return self.send(request, {"Authorization": f"Bearer {token}"}).status
