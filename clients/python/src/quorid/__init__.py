"""Client library for Quorid, a replicated identity server.

    async with quorid.Client("10.0.0.1:7400", ca="ca.crt", user="ana", password="correct horse battery") as client:
        ana = await client.get_account("ana")

`Client` is for asyncio, `SyncClient` for programs without it. `quorid.errors` contains the exceptions. Accounts, groups
and changes are protobuf messages, which crates/api/proto documents.
"""

from quorid import errors
from quorid._calls import Read
from quorid._client import Client
from quorid._requests import attributes_of
from quorid._sync import SyncClient
from quorid.errors import QuoridError, Rejected, Unavailable
from quorid.v1._api import Api, SyncApi
from quorid.v1.accounts_pb2 import Account
from quorid.v1.changes_pb2 import Change
from quorid.v1.deleted_pb2 import DeletedObject
from quorid.v1.groups_pb2 import Group, Member

__all__ = [
    "Account",
    "Api",
    "Change",
    "Client",
    "DeletedObject",
    "Group",
    "Member",
    "QuoridError",
    "Read",
    "Rejected",
    "SyncApi",
    "SyncClient",
    "Unavailable",
    "attributes_of",
    "errors",
]
