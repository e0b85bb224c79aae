"""The services that the servers of `governance-*` call. They add an S3 bucket, and each requires its stored secret."""

import hashlib
import hmac
import ssl
from email.message import Message
from urllib.parse import parse_qsl, quote, unquote, urlsplit

from answers import Json
from client import Fields
from peers import Peers, Response, has_client_secret, secret_of
from stored_cluster import StoredCluster


class SitePeers(Peers):
    STORED_HOST = "127.67.12.9"

    def __init__(self, cluster: StoredCluster) -> None:
        super().__init__(cluster)
        self._objects: dict[str, bytes] = {}
        self.mail_tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.mail_tls.load_cert_chain(cluster.directory / "certs/mail.crt", cluster.directory / "certs/mail.key")

    def backups(self) -> list[bytes]:
        """The verified backups in the bucket, oldest first."""
        with self._lock:
            return [content for key, content in self._objects.items() if f"{key}.checked" in self._objects]

    def answer(self, method: str, target: str, headers: Message, body: bytes) -> tuple[int, bytes]:
        url = urlsplit(target)
        if not url.path.startswith("/bucket"):
            return super().answer(method, target, headers, body)
        query = dict(parse_qsl(url.query, keep_blank_values=True))
        if query.pop("X-Amz-Signature") != s3_signature(method, headers.get("Host", ""), url.path, query):
            return 403, b""
        with self._lock:
            return self._bucket(method, unquote(url.path.removeprefix("/bucket").lstrip("/")), query, body)

    def _bucket(self, method: str, key: str, query: Fields, body: bytes) -> tuple[int, bytes]:
        """Objects are small enough for one part and one range."""
        xml = ""
        if method == "POST":
            xml = "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
        elif method == "PUT":
            self._objects[key] = body
        elif method == "DELETE":
            self._objects.pop(key, None)
        elif key:
            return (200, self._objects[key]) if key in self._objects else (404, b"")
        else:
            rows = "".join(
                f"<Contents><Key>{name}</Key><Size>{len(content)}</Size><ETag>1</ETag>"
                "<LastModified>2027-01-01T00:00:00Z</LastModified></Contents>"
                for name, content in self._objects.items()
                if name.startswith(query["prefix"])
            )
            xml = f'<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{rows}</ListBucketResult>'
        return 200, xml.encode()

    def _scim(self, app: str, method: str, path: str, query: Fields, body: Json) -> Response:
        """This app does not support PATCH, and finds its users by any value."""
        if method == "PATCH":
            return 501, {}
        if "filter" not in query:
            return super()._scim(app, method, path, query, body)
        value = repr(query["filter"].split('"')[-2])
        found = [resource for resource in self._apps[app].get(path, {}).values() if value in repr(resource)]
        return 200, {"totalResults": len(found), "Resources": found}

    def _webhook(self, headers: Message, text: str) -> Response:
        return super()._webhook(headers, text) if headers["X-Key"] == secret_of("header") else (401, {})

    def _provider(self, name: str, path: str, headers: Message, form: Fields) -> Response:
        """The provider `oauth` issues the token for the SCIM app."""
        if name == "oauth" and has_client_secret(name, headers, form):
            return 200, {"token_type": "Bearer", "access_token": secret_of("wiki"), "expires_in": 3600}
        return super()._provider(name, path, headers, form)


def s3_signature(method: str, host: str, path: str, query: Fields) -> str:
    """AWS Signature Version 4 of a presigned URL."""
    scope = query["X-Amz-Credential"].removeprefix("golden/")
    pairs = "&".join(f"{name}={quote(value, safe='')}" for name, value in sorted(query.items()))
    request = f"{method}\n{path}\n{pairs}\nhost:{host}\n\nhost\nUNSIGNED-PAYLOAD"
    text = f"AWS4-HMAC-SHA256\n{query['X-Amz-Date']}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"
    key = f"AWS4{secret_of('bucket')}".encode()
    for part in (scope[:8], "eu-west-1", "s3", "aws4_request", text):
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()
