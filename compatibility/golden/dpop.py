"""An app whose tokens are bound to a key (RFC 9449). `key` names a key of the archive; None sends no proof."""

import hashlib
import uuid

from answers import Json
from authenticators import ISSUER, openssl
from client import Fields
from integrations_client import IntegrationsClient
from jose import encoded, signed


class DpopClient(IntegrationsClient):
    def renew(self, app: str, tokens: Json, key: str | None, **form: str) -> Json:
        form |= {"grant_type": "refresh_token", "refresh_token": tokens["refresh_token"], **self.credentials(app)}
        return self.post("/oauth2/token", form, self._proof(key, "POST", "token")).json()

    def bound_user_info(self, token: str, key: str | None) -> Json:
        """The claims, or the status of the error."""
        proof = self._proof(key, "GET", "userinfo", ath=encoded(hashlib.sha256(token.encode()).digest()))
        scheme = "DPoP" if key else "Bearer"
        page = self.get("/oauth2/userinfo", headers={"Authorization": f"{scheme} {token}"} | proof)
        return page.json() if page.status == 200 else page.status

    def _proof(self, key: str | None, method: str, endpoint: str, **claims: Json) -> Fields:
        if not key:
            return {}
        file = self.cluster.directory / f"{key}-ES256.pem"
        der = openssl("pkey", "-in", file, "-pubout", "-outform", "DER")
        jwk = {"kty": "EC", "crv": "P-256", "x": encoded(der[-64:-32]), "y": encoded(der[-32:])}
        claims |= {"htm": method, "htu": f"{ISSUER}/oauth2/{endpoint}"}
        claims |= {"iat": int(self.cluster.now()), "jti": str(uuid.uuid4())}
        return {"DPoP": signed(file, "ES256", claims, typ="dpop+jwt", jwk=jwk)}
