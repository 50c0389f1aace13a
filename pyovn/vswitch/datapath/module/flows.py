"""The flow table of the openvswitch module: the flows installed for megaflows, with their counters, and the flows that
a previous process has left.
"""

from __future__ import annotations

import errno
import logging
import struct
import time
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, final

from pyovn.core.binary import BytesWriter
from pyovn.core.budget import Steps
from pyovn.core.coverage import counter
from pyovn.runtime.linux.genetlink import Request
from pyovn.runtime.linux.netlink import CREATE, ECHO, attribute, attributes
from pyovn.vswitch.datapath.interface import Usage
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.module import uapi
from pyovn.vswitch.datapath.module.encoding import u32, write_attribute
from pyovn.vswitch.datapath.module.families import Families, number_in, parsed
from pyovn.vswitch.datapath.module.key_shapes import KernelMask
from pyovn.vswitch.datapath.module.uapi import Action, Cmd, FlowAttr, Key
from pyovn.vswitch.model.port import BridgePort

log = logging.getLogger("dpif_netlink")

_MAGIC = b"pyo"
"""The prefix of the UFIDs that pyovn assigns. The next byte is the generation of the process that installed
the flow.
"""
_STATS = struct.Struct("=QQ")
_USED = struct.Struct("=Q")
_UFID_HEADER: Final = attribute(FlowAttr.UFID, bytes(16))[:4]
_ONLY_STATS: Final = u32(FlowAttr.UFID_FLAGS, uapi.UFID_F_OMIT_ALL)
_WITHOUT_MASKS = u32(FlowAttr.UFID_FLAGS, uapi.UFID_F_OMIT_MASK)
_DELETED_AT_ONCE = 64
LOG_INTERVAL_S = 60.0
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
        self.origin = megaflow.origin
        """The port whose share of the flow limit this flow counts against."""
        self.key = key
        self.port = port
        """With `key`, the packet whose miss created the flow."""
        self.mask = mask
        self.used = megaflow.used
        self.is_successor = is_successor
        """Whether the key comes from a flow of the previous process instead of from a packet."""
        self.packets = self.bytes = 0


@final
class FlowTable:
    """The flows in the kernel's datapath, and the queue of pending requests."""

    def __init__(self, families: Families) -> None:
        self._families = families
        self.flows: dict[bytes, KernelFlow] = {}
        self.by_port: dict[BridgePort | None, int] = {}
        """The number of flows for each `KernelFlow.origin`."""
        self.waiting: list[Request] = []
        """The flow and packet requests that the next `flush` sends."""
        self._puts: dict[int, bytes] = {}
        """The UFID of each flow request in `waiting`, keyed by its position."""
        self._quiet_until = 0.0
        self.inherited: dict[bytes, int] = {}
        """The recirculation id of each flow of a previous process, keyed by its encoded UFID or key attribute."""
        self.inherited_meters: set[int] = set()
        self.inherited_ports: set[int] = set()
        self._undeleted: list[bytes] = []
        """The attributes that identify each flow that the kernel has failed to delete."""
        self.generation = min(set(range(1, 256)) - self._read_inherited(), default=1)
        self._ufid_start = _MAGIC + bytes((self.generation,))
        self._family = families.flow
        self._headers = {command: families.header(families.flow, command) for command in (Cmd.NEW, Cmd.SET, Cmd.DEL)}

    def _read_inherited(self) -> set[int]:
        """Note the flows of previous processes, and the meters and ports that they use. Returns their generations.

        No packet is served meanwhile, so this reads as little as it can.
        """
        generations = set[int]()
        action_lists = set[bytes]()
        for attrs in self._families.dump(self._families.flow, _WITHOUT_MASKS):
            recirc_id, in_port = _recirc_id_and_port(attrs[FlowAttr.KEY])
            self.inherited[_name(attrs)] = recirc_id
            self.inherited_ports.add(in_port)
            action_lists.add(attrs.get(FlowAttr.ACTIONS, b""))
            ufid = attrs.get(FlowAttr.UFID, b"")
            if ufid.startswith(_MAGIC):
                generations.add(ufid[len(_MAGIC)])
        for actions in action_lists:
            self.inherited_meters.update(_arguments(actions, Action.METER))
            self.inherited_ports.update(_arguments(actions, Action.OUTPUT))
        return generations

    def put(self, flow: KernelFlow, actions: bytes) -> None:
        """Install a flow at the next `flush`.

        The flow may already be in `flows`, if several of its packets were queued or if another tool deleted it from the
        kernel.
        """
        megaflow = flow.megaflow
        ufid = self._ufid_start + flow.mask.digest(flow.key)
        known = self.flows.setdefault(ufid, flow)
        if known is flow:
            self.by_port[flow.origin] = self.by_port.get(flow.origin, 0) + 1
        elif known.megaflow is not megaflow:
            return
        megaflow.handle = megaflow.handle or {}
        megaflow.handle[ufid] = known
        known.key, known.port, known.is_successor = flow.key, flow.port, flow.is_successor
        self._puts[len(self.waiting)] = ufid
        self.waiting.append((self._family, CREATE, self._writing(Cmd.NEW, ufid, flow, actions)))

    def _naming(self, command: int, ufid: bytes) -> BytesWriter:
        """Begin the body of a request about one flow, whose reply has only the flow's counters."""
        body = BytesWriter()
        body.write(self._headers[command])
        body.write(_UFID_HEADER)
        body.write(ufid)
        body.write(_ONLY_STATS)
        return body

    def _writing(self, command: int, ufid: bytes, flow: KernelFlow, actions: bytes) -> bytes:
        """The body of a request that adds or modifies a flow."""
        body = self._naming(command, ufid)
        write_attribute(body, FlowAttr.KEY, flow.key)
        write_attribute(body, FlowAttr.MASK, flow.mask.attributes)
        write_attribute(body, FlowAttr.ACTIONS, actions)
        return body.getvalue()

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
            self._note_refusal(self.flows[puts[at]], errors[at])
        return {at: at - 1 in puts and at - 1 in errors for at in errors if at not in puts}

    def _note_refusal(self, flow: KernelFlow, error: OSError) -> None:
        flow.megaflow.is_slow = True
        flow.megaflow.slow_reason = "refused"
        now = time.monotonic()
        if now >= self._quiet_until:
            self._quiet_until = now + LOG_INTERVAL_S
            log.warning(
                "the kernel refuses a flow (%s), so its packets take the slow path; "
                "dpctl/dump-flows marks such flows, and dmesg may say why",
                error.strerror,
            )

    def change(self, modified: Sequence[tuple[bytes, bytes]], deleted: Sequence[bytes]) -> list[Usage]:
        """Modify the flows given as (UFID, actions), and delete the flows in `deleted`. Returns their usage so far."""
        bodies = [self._writing(Cmd.SET, ufid, self.flows[ufid], actions) for ufid, actions in modified]
        bodies += [self._naming(Cmd.DEL, ufid).getvalue() for ufid in deleted]
        requests = [(self._family, ECHO, body) for body in bodies]
        replies = self._families.channel.send(requests)
        usage = list(self._usage(parsed(reply) for reply in replies.values() if isinstance(reply, bytes)))
        for at, ufid in enumerate(deleted, len(modified)):
            if _is_temporary(replies.get(at)):
                self._undeleted.append(attribute(FlowAttr.UFID, ufid))
            self._forget(ufid)
        refused = [ufid for at, (ufid, _) in enumerate(modified) if isinstance(replies.get(at), OSError)]
        return usage + self.change((), refused) if refused else usage

    def _forget(self, ufid: bytes) -> None:
        flow = self.flows.pop(ufid)
        del flow.megaflow.handle[ufid]
        self.by_port[flow.origin] -= 1
        if not self.by_port[flow.origin]:
            del self.by_port[flow.origin]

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
        for found in self._families.dump(self._families.flow, _WITHOUT_MASKS):
            if (named := _name(found)) in self.inherited and FlowAttr.USED in found:
                ids = tuple(_arguments(found.get(FlowAttr.ACTIONS, b""), Action.RECIRC))
                yield named, found[FlowAttr.KEY], ids, _USED.unpack(found[FlowAttr.USED])[0] / 1000

    def delete_at_flush(self, named: bytes) -> None:
        """Queue the deletion of a previous process's flow, just before its replacement is installed.

        `delete_inherited` deletes it once more.
        """
        self.waiting.append(self._families.message(self._families.flow, Cmd.DEL, named))

    def delete_inherited(self) -> Steps:
        """Delete the flows of the previous process.

        Those of the first pass go first, because a packet is lost if it misses with an old recirculation id.
        """
        names = sorted(self.inherited, key=self.inherited.__getitem__)
        self.inherited = {}
        for at in range(0, len(names), _DELETED_AT_ONCE):
            self._delete(names[at : at + _DELETED_AT_ONCE])
            yield None

    def delete_again(self) -> None:
        """Retry failed deletions.

        A flow that was reinstalled meanwhile is deleted too, and its next packet installs it again.
        """
        names, self._undeleted = self._undeleted, []
        self._delete(names)

    def _delete(self, names: list[bytes]) -> None:
        requests = [self._families.message(self._families.flow, Cmd.DEL, named) for named in names]
        replies = self._families.channel.send(requests)
        self._undeleted += [named for at, named in enumerate(names) if _is_temporary(replies.get(at))]


def _recirc_id_and_port(key: bytes) -> tuple[int, int]:
    """Read both from the start of a key, where the kernel writes them in this order."""
    recirc_id = 0
    for kind, data in attributes(key):
        if kind == Key.RECIRC_ID:
            recirc_id = number_in(data)
        elif kind == Key.IN_PORT:
            return recirc_id, number_in(data)
    return recirc_id, 0


def _name(found: dict[int, bytes]) -> bytes:
    kind = FlowAttr.UFID if FlowAttr.UFID in found else FlowAttr.KEY
    return attribute(kind, found[kind])


def _is_temporary(reply: bytes | OSError | None) -> bool:
    return isinstance(reply, OSError) and reply.errno in _TEMPORARY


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
