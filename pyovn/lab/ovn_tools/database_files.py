"""The northbound and southbound databases in a node's files, for the tools that accept a file instead of a remote."""

from __future__ import annotations

from types import ModuleType
from typing import TYPE_CHECKING

from pyovn import schemas
from pyovn.cli.client import CommandError, Target
from pyovn.cli.copies import ReadOnlyClient
from pyovn.lab.node import Node
from pyovn.lab.ovn_tools.node_storage import NodeStorage
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.row import schema_of
from pyovn.ovsdb.storage.database_file import converted, load
from pyovn.ovsdb.storage.log import Contents
from pyovn.ovsdb.storage.world import World
from pyovn.schemas import nb, sb

if TYPE_CHECKING:
    from pyovn.cli.client import Client

READABLE = {module.SCHEMA: module for module in (nb, sb)}


def stored(node: Node) -> World:
    """The files, clock and uuids for the databases of a node."""
    return World(NodeStorage(node), node.new_uuid, node.wall_ms, schemas.classes_for)


def is_file(remotes: str) -> bool:
    return bool(remotes) and ":" not in remotes


def read_database(node: Node, module: ModuleType, path: str) -> Local:
    """The database in a file of the node. Raises `CommandError`."""
    found, _ = read_records(node, module.SCHEMA, path)
    try:
        return Local(converted(found, schema_of(module), stored(node)))
    except OvsdbError as error:
        raise CommandError(str(error)) from None


def read_records(node: Node, name: str, path: str) -> tuple[Database, Contents]:
    """The database of this name in a file of the node, and the file's records. Raises `CommandError`."""
    try:
        found, contents = load(stored(node), path)
    except OvsdbError as error:
        raise CommandError(str(error)) from None
    if found.schema.name != name:
        raise CommandError(f"{path} is a database {found.schema.name}; {name} is needed here")
    return found, contents


def connect(node: Node, target: Target) -> Client:
    """Connect to a server, or read a file."""
    if target.database in READABLE and is_file(target.remotes):
        return ReadOnlyClient(read_database(node, READABLE[target.database], target.remotes).database, target.remotes)
    return node.connect(target)
