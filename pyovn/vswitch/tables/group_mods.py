"""Group and meter commands, within a transaction."""

from __future__ import annotations

from pyovn.core.budget import Steps
from pyovn.core.value import replace
from pyovn.openflow.action import Group, Meter
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message import (
    ALL_GROUPS,
    ALL_METERS,
    Bucket,
    GroupCommand,
    GroupMod,
    GroupType,
    MeterCommand,
    MeterMod,
    RemovedReason,
)
from pyovn.openflow.messages.groups import BUCKET_ALL, BUCKET_FIRST, BUCKET_LAST
from pyovn.vswitch.model import meters
from pyovn.vswitch.model.bridge import GroupEntry
from pyovn.vswitch.tables.flow_mods import remove_flow
from pyovn.vswitch.tables.transaction import Transaction

MAX_GROUPS = 0xFFFFFF00


def group_mod(transaction: Transaction, command: GroupMod) -> Steps:
    """Carry out a group command, or raise `OpenFlowError`. Deleting a group deletes the flows that refer to it."""
    kind = command.command
    if kind is GroupCommand.DELETE:
        for number in (
            transaction.bridge.groups | transaction.groups if command.group_id == ALL_GROUPS else [command.group_id]
        ):
            transaction.groups[number] = None
            yield from _delete_users(transaction, Group(number), RemovedReason.GROUP_DELETE)
        return
    if command.group_id >= MAX_GROUPS:
        raise OpenFlowError(Fault.OFPGMFC_INVALID_GROUP, f"group {command.group_id} is out of range")
    old = transaction.group(command.group_id)
    if kind is GroupCommand.ADD and old is not None:
        raise OpenFlowError(Fault.OFPGMFC_GROUP_EXISTS, f"group {command.group_id} already exists")
    if old is None and kind not in (GroupCommand.ADD, GroupCommand.ADD_OR_MODIFY):
        raise OpenFlowError(Fault.OFPGMFC_UNKNOWN_GROUP, f"group {command.group_id} does not exist")
    if kind in (GroupCommand.INSERT_BUCKET, GroupCommand.REMOVE_BUCKET):
        assert old is not None
        buckets = _with_buckets(old.config.buckets, command)
        if old.config.type is not GroupType.SELECT:
            buckets = tuple(replace(bucket, weight=0) for bucket in buckets)
        config = replace(old.config, buckets=_numbered(buckets))
    else:
        if command.type is GroupType.INDIRECT and len(command.buckets) != 1:
            raise OpenFlowError(Fault.OFPGMFC_INVALID_GROUP, "an indirect group must have exactly one bucket")
        config = replace(command, command=GroupCommand.ADD, buckets=_numbered(command.buckets))
    new = GroupEntry(config, transaction.now)
    if old is not None:
        new.created = old.created
        new.tally = old.tally
        new.buckets.update((bucket.bucket_id, old.buckets[bucket.bucket_id]) for bucket in config.buckets)
    transaction.groups[command.group_id] = new


def _numbered(buckets: tuple[Bucket, ...]) -> tuple[Bucket, ...]:
    """Give each bucket without an id its position as id. Raises `OpenFlowError` if two ids are equal."""
    numbered = tuple(replace(b, bucket_id=at) if b.bucket_id is None else b for at, b in enumerate(buckets))
    if len({bucket.bucket_id for bucket in numbered}) != len(numbered):
        raise OpenFlowError(Fault.OFPGMFC_BUCKET_EXISTS, "two buckets have the same id")
    return numbered


def _with_buckets(old: tuple[Bucket, ...], command: GroupMod) -> tuple[Bucket, ...]:
    """The buckets after inserting or removing some at the position that the command names."""
    at = command.command_bucket_id
    if command.command is GroupCommand.REMOVE_BUCKET:
        if at == BUCKET_ALL:
            return ()
        if at in (BUCKET_FIRST, BUCKET_LAST):
            return old[1:] if at == BUCKET_FIRST else old[:-1]
        _position(old, at)
        return tuple(bucket for bucket in old if bucket.bucket_id != at)
    if at == BUCKET_FIRST:
        return command.buckets + old
    if at in (BUCKET_LAST, BUCKET_ALL):
        return old + command.buckets
    place = _position(old, at) + 1
    return old[:place] + command.buckets + old[place:]


def _position(buckets: tuple[Bucket, ...], bucket_id: int) -> int:
    for at, bucket in enumerate(buckets):
        if bucket.bucket_id == bucket_id:
            return at
    raise OpenFlowError(Fault.OFPGMFC_UNKNOWN_BUCKET, f"bucket {bucket_id} does not exist")


def _delete_users(transaction: Transaction, use: Group | Meter, reason: RemovedReason) -> Steps:
    for rule in filter(transaction.has, tuple(transaction.bridge.users.get(use, ()))):
        remove_flow(transaction, rule, reason)
        yield


def meter_mod(transaction: Transaction, command: MeterMod) -> Steps:
    """Carry out a meter command, or raise `OpenFlowError`. Deleting a meter deletes the flows that refer to it."""
    if command.command is MeterCommand.DELETE:
        for number in (
            transaction.bridge.meters | transaction.meters if command.meter_id == ALL_METERS else [command.meter_id]
        ):
            transaction.meters[number] = None
            yield from _delete_users(transaction, Meter(number), RemovedReason.METER_DELETE)
        return
    known = transaction.meter(command.meter_id) is not None
    if not 0 < command.meter_id <= 0xFFFF0000 and command.meter_id != meters.CONTROLLER_METER:
        raise OpenFlowError(Fault.OFPMMFC_INVALID_METER, f"meter {command.meter_id} is out of range")
    if command.command is MeterCommand.ADD and known:
        raise OpenFlowError(Fault.OFPMMFC_METER_EXISTS, f"meter {command.meter_id} already exists")
    if command.command is MeterCommand.MODIFY and not known:
        raise OpenFlowError(Fault.OFPMMFC_UNKNOWN_METER, f"meter {command.meter_id} does not exist")
    transaction.meters[command.meter_id] = meters.make(command.meter_id, command.flags, command.bands, transaction.now)
