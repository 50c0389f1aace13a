"""Keeps the tunnels that ask for IPsec from carrying plain text, whatever the state of the IPsec daemons.

The switch sends and receives plain Geneve, VXLAN or GRE, and only the IKE daemon's policies make the kernel encrypt
it. Without that daemon, there are no such policies. So the switch gives each such tunnel a *block*: policies of the
lowest precedence that drop its packets in both directions (`runtime/linux/ipsec_blocks.py`).

1. A tunnel gets `options:remote_name`. `require_block` raises `PortPending`, so the tunnel leaves its bridge.
2. The worker installs the block, and ends the datapath's short cuts past the host's IP stack.
3. The tunnel joins its bridge again. It carries nothing until the IKE daemon has negotiated keys.
4. The tunnel is deleted, or loses the option. The block is lifted once no megaflow from before that change is left.

Blocks outlast the process, as its megaflows do. A block that another program deletes is installed again.
"""

from __future__ import annotations

from collections.abc import Callable

from pyovn.runtime.io.worker import RETRY_S, Chore, Job, Worker, in_worker
from pyovn.runtime.linux.ipsec_blocks import TunnelEnds, remove_blocks, set_blocks, watch_policies
from pyovn.runtime.linux.netlink import Watch
from pyovn.vswitch.datapath.interface import DatapathError, PortPending
from pyovn.vswitch.effects import DevicesChanged
from pyovn.vswitch.model.port import TunnelConfig
from pyovn.vswitch.switch import Switch


class EncryptedTunnels:
    """Installs, repairs and lifts the blocks of one switch."""

    def __init__(self, switch: Switch, worker: Worker, rundir: str, end_short_cuts: Callable[[], Job]) -> None:
        self._switch = switch
        self._worker = worker
        self._end_short_cuts = end_short_cuts
        self._rundir = rundir
        self._wanted: set[TunnelEnds] = set()
        self._blocked: set[TunnelEnds] = set()
        """Those of the wanted blocks that are in force."""
        self._error = ""
        """The reason why the last attempt to install blocks has failed."""
        self._keeps_inherited = True
        """Whether a previous process may have left megaflows that need its blocks."""
        self._lift_after: int | None = None
        """The version of the megaflows after whose revalidation the unused blocks can be lifted."""
        self._is_update_queued = False
        self._watch: Watch | None = None
        self._retrying = Chore(worker, self._update)

    def require_block(self, tunnel: TunnelConfig) -> None:
        """Return if a tunnel may carry packets now. Otherwise raise `PortPending`, or `DatapathError`."""
        if not tunnel.ipsec or (ends := _ends_of(tunnel)) in self._blocked:
            return
        self._wanted.add(ends)
        if self._error:
            raise DatapathError(f"cannot block its unencrypted packets: {self._error}")
        self._queue_update()
        raise PortPending

    def turn(self) -> None:
        """Lift the blocks that no tunnel and no megaflow needs any longer."""
        applied = self._switch.applied
        ofproto = self._switch.ofproto
        if applied.has_changed_tunnels:
            if not self._switch.is_settled:
                return
            applied.has_changed_tunnels = False
            self._lift_after = ofproto.changes.version
        if self._lift_after is None or ofproto.changes.revalidated < self._lift_after or ofproto.has_inherited_flows():
            return
        self._lift_after = None
        needed = self._configured()
        if needed != self._wanted or self._keeps_inherited:
            self._wanted = needed
            self._blocked &= needed
            self._keeps_inherited = False
            self._queue_update()

    def stand_by(self) -> None:
        """Leave the blocks to the switch that has the database's lock."""
        self._wanted.clear()
        self._blocked.clear()
        self._keeps_inherited = self._switch.applied.has_changed_tunnels = True

    def close(self, *, lifts_blocks: bool) -> None:
        """Call this after `Worker.close`."""
        if self._watch is not None:
            self._worker.loop.forget(self._watch.fileno())
            self._watch.close()
        if lifts_blocks and self._switch.leads:
            remove_blocks(self._rundir)

    def _configured(self) -> set[TunnelEnds]:
        bridges = self._switch.applied.bridges.values()
        tunnels = (entry.wanted.tunnel for bridge in bridges for entry in bridge.ports.values())
        return {_ends_of(tunnel) for tunnel in tunnels if tunnel is not None and tunnel.ipsec}

    def _queue_update(self) -> None:
        if not self._is_update_queued:
            self._is_update_queued = True
            self._worker.submit(self._update)

    async def _update(self) -> None:
        """Give the kernel the wanted blocks, and let the switch add the tunnels that have waited for them."""
        self._is_update_queued = False
        wanted = set(self._wanted)
        before = set(self._blocked), self._error
        try:
            if wanted and self._watch is None:
                self._watch = await in_worker(watch_policies)
                Chore(self._worker, self._repair, [self._watch.fileno()])
            await in_worker(set_blocks, self._rundir, wanted, keeps_others=self._keeps_inherited)
            await self._end_short_cuts()
        except OSError as error:
            # A host that has never had an encrypted tunnel needs no support for IPsec.
            if not wanted and self._watch is None:
                return
            self._error = error.strerror or str(error)
            self._retrying.request(self._worker.loop.now() + RETRY_S)
        else:
            self._blocked = wanted & self._wanted
            self._error = ""
        if (self._blocked, self._error) != before:
            self._switch.receive(None, DevicesChanged(), self._worker.loop.now())

    async def _repair(self) -> None:
        assert self._watch is not None
        if self._watch.changed() and self._wanted:
            await self._update()


def _ends_of(tunnel: TunnelConfig) -> TunnelEnds:
    assert tunnel.remote and tunnel.local is not None
    size = 4 if tunnel.family == 4 else 16
    return TunnelEnds(tunnel.local.to_bytes(size), tunnel.remote.to_bytes(size), tunnel.port)
