"""`requests-oauth2client` logs in with pushed requests (RFC 9126), and binds its tokens to a key (RFC 9449)."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable
from functools import partial

import jwt
import requests
from hosting import Answer, Request, serve
from journal import GROUP, NAME, SCOPE, Journal
from jwskate import Jwk
from jwt.utils import base64url_encode
from requests_oauth2client import (
    AuthorizationResponse,
    AuthorizationResponseError,
    BearerToken,
    DPoPKey,
    DPoPToken,
    EndpointError,
    InvalidDPoPProof,
    MissingDPoPNonce,
    OAuth2Client,
    validate_dpop_proof,
)

from clients import REDIRECT_URI, TIMEOUT_S, Client, Person, call, only_at
from testkit.checks import expect, report

# The library's own limit is shorter than an election on a busy machine.
PATIENT = {"timeout": TIMEOUT_S}


def test(journal: Journal) -> None:
    confidential = add_app(journal, "bank")
    public = add_app(journal, "wallet", "--public")
    with serve(journal.cluster, partial(answer_call, journal)) as origin:
        api = f"{origin}/entries"
        for app, other in [(confidential, public), (public, confidential)]:
            test_requests(journal, app, other)
        token = log_in(confidential, journal.member)
        test_token(journal, confidential, token, api)
        test_confidential_refresh(journal, confidential, token, api)
        token = log_in_during_kills(journal, public)
        test_token(journal, public, token, api)
        test_public_refresh(public, token, api)


def add_app(journal: Journal, name: str, *options: str) -> OAuth2Client:
    options += ("--redirect-uri", REDIRECT_URI, "--calls", NAME, "--group", GROUP, "--dpop", "--pushed-requests")
    client = Client.add(journal.cluster, name, *options)
    session = requests.Session()
    # The balancer then chooses a server for each request.
    session.headers["Connection"] = "close"
    return OAuth2Client.from_discovery_endpoint(
        issuer=journal.cluster.issuer,
        client_id=name,
        client_secret=client.credential,
        redirect_uri=REDIRECT_URI,
        dpop_bound_access_tokens=True,
        session=session,
    )


def test_requests(journal: Journal, app: OAuth2Client, other: OAuth2Client) -> None:
    member = journal.member
    login = Login(app)
    stolen = login.url.replace(f"client_id={app.client_id}", f"client_id={other.client_id}")
    outcome = (member.authorize(stolen), member.browser.page.status)
    expect(f"a request_uri of {app.client_id} ends at a page if {other.client_id} uses it", outcome, (None, 400))
    code = login.authorize(member)
    expect("its own app uses it only once", refusal(lambda: login.authorize(member)), "invalid_request_uri")

    redeem = partial(app.authorization_code, code.code, code_verifier=code.code_verifier, redirect_uri=REDIRECT_URI)
    expect("the code is refused without a proof", refusal(redeem), "invalid_dpop_proof")
    expect("and with that of another key", refusal(lambda: redeem(dpop_key=DPoPKey.generate())), "invalid_grant")
    expect("it works with the key that pushed", refusal(lambda: redeem(dpop_key=code.dpop_key)), None)

    direct = Login(app, is_pushed=False)
    expect("a request that is not pushed is refused", refusal(lambda: direct.authorize(member)), "invalid_request")
    expect("a person outside the group is refused", refusal(lambda: log_in(app, journal.outsider)), "access_denied")


def log_in_during_kills(journal: Journal, app: OAuth2Client) -> DPoPToken:
    """Kills the leader after it took the pushed request, and the next one before the code is redeemed."""
    cluster = journal.cluster
    leader = cluster.leader()
    with only_at(cluster, leader):
        login = Login(app)
    with cluster.killed_leader(leader):
        code = login.authorize(journal.member)
    report("another server continues the request that a killed leader took")
    with cluster.killed_leader():
        token = login.redeem(code)
        report("the code is redeemed while the next leader is killed")
        again = refusal(lambda: login.authorize(journal.member))
        expect("its request_uri is still used up", again, "invalid_request_uri")
    return token


def test_token(journal: Journal, app: OAuth2Client, token: DPoPToken, api: str) -> None:
    binding = (token.token_type, journal.verify(token.access_token)["cnf"])
    expect(f"{app.client_id} gets a token for its key", binding, ("DPoP", {"jkt": token.dpop_key.dpop_jkt}))
    stolen = DPoPToken(token.access_token, _dpop_key=DPoPKey.generate())

    expect("userinfo takes it with a proof", app.userinfo(token)["sub"], journal.member_id)
    expect("not as a bearer's", refusal(lambda: app.userinfo(token.access_token)), "invalid_token")
    expect("not with the proof of another key", refusal(lambda: app.userinfo(stolen)), "invalid_token")

    expect("the API takes it with a proof", get(api, token).json(), {"sub": journal.member_id})
    expect("not as a bearer's", call(api, token.access_token).json(), {"error": "invalid_token"})
    expect("not with the proof of another key", get(api, stolen).json(), {"error": "invalid_token"})


def test_confidential_refresh(journal: Journal, app: OAuth2Client, token: DPoPToken, api: str) -> None:
    expect("a refreshed token opens the API", get(api, app.refresh_token(token)).status_code, 200)
    expect("a refresh without a proof is refused", refusal(lambda: refresh(app, token, None)), "invalid_dpop_proof")
    # RFC 9449, section 5: the secret binds the refresh token, so that the app can replace its key.
    key = DPoPKey.generate()
    renewed = journal.verify(refresh(app, token, key).access_token)
    expect("with its secret, the app changes to another key", renewed["cnf"], {"jkt": key.dpop_jkt})
    thief = OAuth2Client(app.token_endpoint, client_id=app.client_id)
    expect("without the secret, nobody does", refusal(lambda: refresh(thief, token, key)), "invalid_client")


def test_public_refresh(app: OAuth2Client, token: DPoPToken, api: str) -> None:
    for age in ("first", "rotated"):
        stolen = refusal(partial(refresh, app, token, DPoPKey.generate()))
        expect(f"the {age} refresh token is refused with another key", stolen, "invalid_grant")
        expect("and without a proof", refusal(partial(refresh, app, token, None)), "invalid_dpop_proof")
        token = app.refresh_token(token)
        expect("with its key, it gives a token that opens the API", get(api, token).status_code, 200)


class Login:
    """Authorization request of an app, with a new key."""

    def __init__(self, app: OAuth2Client, *, is_pushed: bool = True) -> None:
        self.app = app
        self.request = app.authorization_request(scope=f"openid {SCOPE}")
        sent = app.pushed_authorization_request(self.request, PATIENT) if is_pushed else self.request
        self.url: str = sent.uri

    def authorize(self, person: Person) -> AuthorizationResponse:
        response = person.authorize(self.url)
        if response is None:
            raise RuntimeError(f"the login does not lead back to {self.app.client_id}: {person.browser.page}")
        return self.request.validate_callback(response)

    def redeem(self, code: AuthorizationResponse) -> DPoPToken:
        # Version 1.8.0 raises a TypeError after it has validated the ID token of a `DPoPToken`.
        token = self.app.authorization_code(code, validate=False, requests_kwargs=PATIENT)
        BearerToken(token.access_token, id_token=str(token.id_token)).validate_id_token(self.app, code)
        return token


def log_in(app: OAuth2Client, person: Person) -> DPoPToken:
    login = Login(app)
    return login.redeem(login.authorize(person))


def refresh(app: OAuth2Client, token: DPoPToken, key: DPoPKey | None) -> DPoPToken:
    """Sends a refresh token with the proof of a chosen key, or without one."""
    form = {"grant_type": "refresh_token", "refresh_token": token.refresh_token}
    return app.token_request(form, dpop=False, dpop_key=key)


def get(url: str, token: DPoPToken) -> requests.Response:
    return requests.get(url, auth=token, timeout=TIMEOUT_S)


def refusal(ask: Callable[[], object]) -> str | None:
    """Returns the error code that the library reports, or None if the request succeeds."""
    try:
        ask()
    except (EndpointError, AuthorizationResponseError) as error:
        return str(error.error)
    # The library takes every challenge of the scheme DPoP for the demand of a nonce.
    except (requests.HTTPError, MissingDPoPNonce) as error:
        challenge = error.response.headers.get("WWW-Authenticate", "")
        code = re.match(r'DPoP .*\berror="(\w+)"', challenge)
        return code[1] if code else f"status {error.response.status_code} with the challenge `{challenge}`"
    return None


def answer_call(journal: Journal, request: Request) -> Answer:
    """The API. It checks the token, the proof, and that both have the same key (RFC 9449, section 7.1)."""
    scheme, _, token = request.headers.get("Authorization", "").partition(" ")
    if scheme != "DPoP":
        return 401, {"error": "invalid_token"}
    try:
        claims = journal.verify(token)
        proof = validate_dpop_proof(
            request.headers.get("DPoP", ""),
            htm=request.command,
            htu=f"https://{request.headers['Host']}{request.path}",
            ath=base64url_encode(hashlib.sha256(token.encode()).digest()).decode(),
            alg="ES256",
        )
    except jwt.PyJWTError:
        return 401, {"error": "invalid_token"}
    except InvalidDPoPProof:
        return 401, {"error": "invalid_dpop_proof"}
    if claims.get("cnf") != {"jkt": Jwk(proof.headers["jwk"]).thumbprint()}:
        return 401, {"error": "invalid_token"}
    return 200, {"sub": claims["sub"]}
