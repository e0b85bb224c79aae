"""The methods of the API, with the rules for routing and retries that follow from their descriptors.

crates/api/build/calls.rs derives the same rules for the Rust library.
"""

from __future__ import annotations

import functools
from dataclasses import dataclass
from typing import Any

from google.protobuf.descriptor import FieldDescriptor, MethodDescriptor
from google.protobuf.descriptor_pb2 import MethodOptions
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from quorid.v1 import json_pb2
from quorid.v1._files import FILES
from quorid.v1.requests_pb2 import ValidateRequest


@dataclass(frozen=True)
class Method:
    """A gRPC method with one request and one response."""

    descriptor: MethodDescriptor

    @staticmethod
    def taking(request: Message) -> Method:
        """Returns the method that takes this request."""
        method = _methods().get(request.DESCRIPTOR.full_name)
        if method is None:
            raise TypeError(f"{request.DESCRIPTOR.name} is not the request of a method with one response")
        return method

    @property
    def path(self) -> str:
        """Service and name, such as `Accounts/GetAccount`."""
        return f"{self.descriptor.containing_service.name}/{self.descriptor.name}"

    @functools.cached_property
    def response(self) -> type[Message]:
        return GetMessageClass(self.descriptor.output_type)

    @functools.cached_property
    def http(self) -> json_pb2.HttpRule:
        options: Any = self.descriptor.GetOptions()
        rule: json_pb2.HttpRule = options.Extensions[json_pb2.http]
        return rule

    @property
    def verb(self) -> str | None:
        """HTTP method in the JSON API; None if the method exists only in gRPC."""
        return self.http.route[0].split()[0] if self.http.route else None

    @property
    def is_read(self) -> bool:
        options: MethodOptions = self.descriptor.GetOptions()
        return options.idempotency_level == MethodOptions.NO_SIDE_EFFECTS

    @property
    def is_quick(self) -> bool:
        options: Any = self.descriptor.GetOptions()
        return bool(options.Extensions[json_pb2.quick])

    @property
    def is_repeatable(self) -> bool:
        """Whether a retry after a lost response is harmless."""
        return self.is_read or self.has("request_id") or self.verb in ("PUT", "PATCH", "DELETE")

    @property
    def validation(self) -> str | None:
        """Name of the field of `ValidateRequest` that takes the request; None if the method has no dry run."""
        fields = ValidateRequest.DESCRIPTOR.fields
        return next((field.name for field in fields if field.message_type == self.descriptor.input_type), None)

    def has(self, field: str) -> bool:
        """Whether the request has this field."""
        return field in self.descriptor.input_type.fields_by_name


def json_rule(field: FieldDescriptor) -> json_pb2.JsonRule:
    options: Any = field.GetOptions()
    rule: json_pb2.JsonRule = options.Extensions[json_pb2.json]
    return rule


@functools.cache
def _methods() -> dict[str, Method]:
    """Returns the unary methods by the full names of their requests."""
    return {
        method.input_type.full_name: Method(method)
        for file in FILES
        for service in file.services_by_name.values()
        for method in service.methods
        if not method.server_streaming
    }
