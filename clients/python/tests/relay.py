"""A proxy between a client and the cluster that loses responses or refuses requests."""

from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any, Self

import grpc
from cluster import Cluster
from google.protobuf import descriptor_pool
from google.protobuf.any_pb2 import Any as AnyMessage
from google.protobuf.message_factory import GetMessageClass
from google.rpc.error_details_pb2 import ErrorInfo, RetryInfo
from google.rpc.status_pb2 import Status

import quorid
from quorid.v1.cluster_pb2 import ClusterView, Server

LOST = "LOST"
"""Tells the proxy to make the requested change but to drop the response."""
UNANSWERED = "UNANSWERED"
"""Tells the proxy to drop the request, which looks like a lost response to the client."""
TIMED_OUT = "TIMED_OUT"
"""Tells the proxy to answer as a server does when the time limit of a try has passed."""


def details(reason: str, **metadata: str) -> tuple[str, bytes]:
    """Returns the metadata with which a server reports the reason of a refusal."""
    info = AnyMessage()
    info.Pack(ErrorInfo(domain="quorid", reason=reason, metadata=metadata))
    retry = AnyMessage()
    retry.Pack(RetryInfo(retry_delay={"seconds": 1}))
    return "grpc-status-details-bin", Status(details=[info, retry] if reason == "BUSY" else [info]).SerializeToString()


class Relay(grpc.GenericRpcHandler):
    """Forwards calls as an operator. `answers` has a `LOST` or a refusal reason for each call."""

    def __init__(self, cluster: Cluster, answers: Sequence[str]) -> None:
        self._cluster = cluster
        self._answers = list(answers)
        self.revision = 0
        """The revision that the proxy reports in its view of the cluster."""
        self.request_ids: list[str] = []
        """Request ids of the calls that the proxy received."""
        self.methods: list[str] = []
        """gRPC paths of these calls."""
        self.timeouts: list[float] = []
        """Time limits of these calls, in seconds."""
        self.peers: list[str] = []
        """Source addresses of these calls."""
        self.authorizations: list[str | bytes] = []
        """Values of the header `authorization` in the calls that the proxy received."""

    async def __aenter__(self) -> Self:
        certs = Path(self._cluster.environment["QUORID_CA"]).parent
        pair = ((certs / "s1.key").read_bytes(), (certs / "s1.crt").read_bytes())
        self._server = grpc.aio.server()
        self._server.add_generic_rpc_handlers([self])
        port = self._server.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([pair]))
        await self._server.start()
        self.address = f"127.0.0.1:{port}"
        self._operator = self._cluster.operator()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._server.stop(None)
        await self._operator.close()

    def client(self, **options: Any) -> quorid.Client:
        """Creates a client whose calls pass through this proxy."""
        return quorid.Client(self.address, ca=self._cluster.environment["QUORID_CA"], any_server=True, **options)

    def service(self, handler_call_details: grpc.HandlerCallDetails) -> Any:
        """Returns the proxy's handler for a gRPC call."""
        if handler_call_details.method == "/quorid.v1.Cluster/GetCluster":
            return grpc.unary_unary_rpc_method_handler(self._get_cluster)
        return grpc.unary_unary_rpc_method_handler(partial(self._forward, handler_call_details.method))

    async def _get_cluster(self, _: bytes, context: grpc.aio.ServicerContext[bytes, bytes]) -> bytes:
        await context.send_initial_metadata((("quorid-revision", str(self.revision)),))
        return ClusterView(servers=[Server(id=1, client_address=self.address)]).SerializeToString()

    async def _forward(self, path: str, message: bytes, context: grpc.aio.ServicerContext[bytes, bytes]) -> bytes:
        method = descriptor_pool.Default().FindMethodByName(path[1:].replace("/", "."))
        request = GetMessageClass(method.input_type).FromString(message)
        self.methods.append(path)
        self.request_ids.append(getattr(request, "request_id", ""))
        self.authorizations += [value for name, value in context.invocation_metadata() or () if name == "authorization"]
        answer = self._answers.pop(0) if self._answers else None
        self.timeouts.append(context.time_remaining() or 0.0)
        self.peers.append(context.peer())
        if answer == TIMED_OUT:
            await context.abort(grpc.StatusCode.DEADLINE_EXCEEDED, "too slow")
        if answer == UNANSWERED:
            await context.abort(grpc.StatusCode.UNAVAILABLE, "the request was lost")
        if answer not in (None, LOST):
            code = grpc.StatusCode.FAILED_PRECONDITION
            await context.abort(code, "refused", (details(answer),))
        response: bytes = (await self._operator.call(request)).SerializeToString()
        if answer == LOST:
            await context.abort(grpc.StatusCode.UNAVAILABLE, "the response was lost")
        return response
