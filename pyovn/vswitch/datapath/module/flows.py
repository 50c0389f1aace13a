"""The flow table of the openvswitch module: the flows installed for megaflows, with their counters, and the flows that
a previous process has left.
"""

from __future__ import annotations

import errno
import logging
import struct
from collections.abc import Iterable, Iterator, Sequence
from hashlib import blake2b
from typing import final

from pyovn.core.coverage import counter
from pyovn.runtime.linux.genetlink import Request
from pyovn.runtime.linux.netlink import CREATE, ECHO, attribute, attributes
from pyovn.vswitch.datapath.interface import Usage
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.module import uapi
from pyovn.vswitch.datapath.module.encoding import joined, u32
from pyovn.vswitch.datapath.module.families import Families, number_in, parsed
from pyovn.vswitch.datapath.module.key_shapes import KernelMask
from pyovn.vswitch.datapath.module.uapi import Action, Cmd, FlowAttr

log = logging.getLogger("dpif_netlink")

_MAGIC = b"pyo"
"""The prefix of the UFIDs that pyovn assigns. The next byte is the generation of the process that installed
the flow.
"""
_STATS = struct.Struct("=QQ")
_USED = struct.Struct("=Q")
_UFID_HEADER = attribute(FlowAttr.UFID, bytes(16))[:4]
_ONLY_STATS = u32(FlowAttr.UFID_FLAGS, uapi.UFID_F_OMIT_ALL)
REFUSED = counter("datapath_flow_refused", "dpif_flow_put_error")
_TEMPORARY = (errno.ENOMEM, errno.ENOBUFS, errno.EAGAIN, errno.EINTR)
"""After these errors, the same request can succeed later."""


@final
class KernelFlow:
    """A kernel flow.

    `Megaflow.handle` maps UFIDs to these. A megaflow has several if the kernel matches on more bits than the megaflow.
    """

    def __init__(
        self, megaflow: Megaflow, key: bytes, port: str, mask: KernelMask, *, is_successor: bool = False
    ) -> None:
        self.megaflow = megaflow
        self.key = key
        self.port = port
        """With `key`, the packet whose miss created the flow."""
        self.mask = mask
        self.used = megaflow.used
        self.is_successor = is_successor
        """Whether the key comes from a flow of the previous process instead of from a packet."""
        self.packets = self.bytes = 0


class FlowTable:
    """The flows in the kernel's datapath, and the queue of pending requests."""

    def __init__(self, families: Families) -> None:
        self._families = families
        self.flows: dict[bytes, KernelFlow] = {}
        self.waiting: list[Request] = []
        """The flow and packet requests that the next `flush` sends."""
        self._puts: dict[int, bytes] = {}
        """The UFID of each flow request in `waiting`, keyed by its position."""
        self._logged: set[int | None] = set()
        self.inherited: dict[bytes, None] = {}
        """The flows of a previous process, each as its encoded UFID or key attribute."""
        self.inherited_meters: set[int] = set()
        self.inherited_ports: set[int] = set()
        self._undeleted: list[bytes] = []
        """The attributes that identify each flow that the kernel has failed to delete."""
        generations = {0}
        for attrs in families.dump(families.flow):
            ufid = attrs.get(FlowAttr.UFID)
            self.inherited[_name(attrs)] = None
            self.inherited_meters.update(_arguments(attrs.get(FlowAttr.ACTIONS, b""), Action.METER))
            self.inherited_ports.update(_arguments(attrs.get(FlowAttr.ACTIONS, b""), Action.OUTPUT))
            self.inherited_ports.update(
                number_in(data) for kind, data in attributes(attrs[FlowAttr.KEY]) if kind == uapi.Key.IN_PORT
            )
            generations.add(ufid[len(_MAGIC)] if ufid is not None and ufid.startswith(_MAGIC) else 0)
        self.generation = min(set(range(256)) - generations, default=1)

    def put(self, flow: KernelFlow, actions: bytes) -> None:
        """Install a flow at the next `flush`.

        The flow may already be in `flows`, if several of its packets were queued or if another tool deleted it from the
        kernel.
        """
        megaflow = flow.megaflow
        masked = blake2b(flow.mask.apply(flow.key), digest_size=12).digest()
        ufid = _MAGIC + bytes((self.generation,)) + masked
        if ufid in self.flows and self.flows[ufid].megaflow is not megaflow:
            return
        megaflow.handle = megaflow.handle or {}
        megaflow.handle[ufid] = known = self.flows.setdefault(ufid, flow)
        known.key, known.port, known.is_successor = flow.key, flow.port, flow.is_successor
        self._puts[len(self.waiting)] = ufid
        self.waiting.append(self._flow(Cmd.NEW, ufid, _match(flow, actions), CREATE))

    def _flow(self, command: int, ufid: bytes, rest: bytes, flags: int) -> Request:
        return self._families.message(self._families.flow, command, _UFID_HEADER + ufid + _ONLY_STATS + rest, flags)

    def flush(self) -> dict[int, bool]:
        """Send the waiting requests.

        For each packet that the kernel refused to execute, returns its position in `waiting` and whether the kernel
        also refused the packet's flow.
        """
        requests, puts, self.waiting, self._puts = self.waiting, self._puts, [], {}
        replies = self._families.channel.send(requests).items()
        if not replies:
            return {}
        errors = {
            at: error for at, error in replies if isinstance(error, OSError) and not isinstance(error, FileExistsError)
        }
        for at in errors.keys() & puts.keys():
            REFUSED.count += 1
            if _is_temporary(errors[at]) or self.flows[puts[at]].is_successor:
                # Do not mark the megaflow as slow: its next packet misses, and installs the flow again.
                continue
            self.flows[puts[at]].megaflow.is_slow = True
            if errors[at].errno not in self._logged:
                self._logged.add(errors[at].errno)
                log.warning(
                    "the kernel refuses a flow (%s), so its packets take the slow path; dmesg may say why",
                    errors[at].strerror,
                )
        return {at: at - 1 in puts and at - 1 in errors for at in errors if at not in puts}

    def change(self, modified: Sequence[tuple[bytes, bytes]], deleted: Sequence[bytes]) -> list[Usage]:
        """Modify the flows given as (UFID, actions), and delete the flows in `deleted`. Returns their usage so far."""
        requests = [self._flow(Cmd.SET, ufid, _match(self.flows[ufid], actions), ECHO) for ufid, actions in modified]
        requests += (self._flow(Cmd.DEL, ufid, b"", ECHO) for ufid in deleted)
        replies = self._families.channel.send(requests)
        usage = list(self._usage(parsed(reply) for reply in replies.values() if isinstance(reply, bytes)))
        for at, ufid in enumerate(deleted, len(modified)):
            if _is_temporary(replies.get(at)):
                self._undeleted.append(attribute(FlowAttr.UFID, ufid))
            del self.flows.pop(ufid).megaflow.handle[ufid]
        refused = [ufid for at, (ufid, _) in enumerate(modified) if isinstance(replies.get(at), OSError)]
        return usage + self.change((), refused) if refused else usage

    def dump(self) -> Iterator[Usage | None]:
        for attrs in self._families.dump(self._families.flow, _ONLY_STATS):
            yield from self._usage((attrs,))
            yield None

    def _usage(self, replies: Iterable[dict[int, bytes]]) -> Iterator[Usage]:
        for found in replies:
            flow = self.flows.get(found.get(FlowAttr.UFID, b""))
            if flow is not None and FlowAttr.STATS in found and FlowAttr.USED in found:
                packets, length = _STATS.unpack(found[FlowAttr.STATS])
                used = _USED.unpack(found[FlowAttr.USED])[0] / 1000
                # Ignore a dump that is older than a reply already seen. Otherwise, lower counts mean that the flow was
                # recreated and counts from zero.
                if packets > flow.packets or used > flow.used:
                    old = (flow.packets, flow.bytes) if packets >= flow.packets else (0, 0)
                    flow.packets, flow.bytes, flow.used = packets, length, max(used, flow.used)
                    yield Usage(flow.megaflow, packets - old[0], length - old[1], used)

    def inherited_uses(self) -> Iterator[tuple[bytes, bytes, tuple[int, ...], float]]:
        """For each inherited flow that has been used: its UFID or key attribute, masked key, recirculation ids and time
        of last use.
        """
        for found in self._families.dump(self._families.flow):
            if (named := _name(found)) in self.inherited and FlowAttr.USED in found:
                ids = tuple(_arguments(found.get(FlowAttr.ACTIONS, b""), Action.RECIRC))
                yield named, found[FlowAttr.KEY], ids, _USED.unpack(found[FlowAttr.USED])[0] / 1000

    def delete_at_flush(self, named: bytes) -> None:
        """Queue the deletion of a previous process's flow, just before its replacement is installed.

        `delete_inherited` deletes it once more.
        """
        self.waiting.append(self._families.message(self._families.flow, Cmd.DEL, named))

    def delete_inherited(self) -> None:
        """Delete the flows of the previous process."""
        self._undeleted += self.inherited
        self.inherited = {}
        self.delete_again()

    def delete_again(self) -> None:
        """Retry failed deletions.

        A flow that was reinstalled meanwhile is deleted too, and its next packet installs it again.
        """
        replies = self._families.channel.send(
            [self._families.message(self._families.flow, Cmd.DEL, named) for named in self._undeleted]
        )
        self._undeleted = [named for at, named in enumerate(self._undeleted) if _is_temporary(replies.get(at))]


def _name(found: dict[int, bytes]) -> bytes:
    kind = FlowAttr.UFID if FlowAttr.UFID in found else FlowAttr.KEY
    return attribute(kind, found[kind])


def _is_temporary(reply: bytes | OSError | None) -> bool:
    return isinstance(reply, OSError) and reply.errno in _TEMPORARY


def _match(flow: KernelFlow, actions: bytes) -> bytes:
    return joined([(FlowAttr.KEY, flow.key), (FlowAttr.MASK, flow.mask.attributes), (FlowAttr.ACTIONS, actions)])


def _arguments(actions: bytes, wanted: int) -> Iterator[int]:
    """The 32-bit argument of each action of kind `wanted`, including nested actions."""
    for kind, data in attributes(actions):
        if kind == wanted:
            yield number_in(data)
        elif kind == Action.CLONE:
            yield from _arguments(data, wanted)
        elif kind == Action.CHECK_PKT_LEN:
            ways = dict(attributes(data))
            for way in (uapi.CHECK_PKT_LEN_ATTR_IF_GREATER, uapi.CHECK_PKT_LEN_ATTR_IF_LESS_EQUAL):
                yield from _arguments(ways.get(way, b""), wanted)
