"""Carries out the effects (I/O requests) of a `Switch`: moves frames and datagrams, maintains OpenFlow sessions, and
queues the changes to devices for the worker.
"""

from __future__ import annotations

import importlib
import logging
import pkgutil
import subprocess
import time
from functools import partial

from pyovn import openflow
from pyovn.core.failure import LeftOut
from pyovn.core.machine import NEVER
from pyovn.daemons.real.program import Process
from pyovn.runtime.io.worker import Chore, Worker, in_worker, run_blocking
from pyovn.schemas.vswitch import OpenvSwitch
from pyovn.vswitch.config.collectors import pending_exports
from pyovn.vswitch.datapath.ebpf.provider import EbpfProvider
from pyovn.vswitch.datapath.module.provider import ModuleProvider
from pyovn.vswitch.effects import (
    CloseBridge,
    CloseDevice,
    Connect,
    DevicesChanged,
    Disconnect,
    DisconnectClients,
    Effect,
    Export,
    HostSettled,
    OpenBridge,
    OpenDevice,
    SetDevice,
    ShapeDevice,
    UseDatapath,
)
from pyovn.vswitch.host.bridge_sessions import Sessions
from pyovn.vswitch.host.choice import has_leftovers, open_provider
from pyovn.vswitch.host.collectors import Collectors
from pyovn.vswitch.host.departure import clean_kernel, start_cleaner
from pyovn.vswitch.host.dummy.devices import Dummies
from pyovn.vswitch.host.encrypted_tunnels import EncryptedTunnels
from pyovn.vswitch.host.host_claim import RETRY_S, HostClaim
from pyovn.vswitch.host.kernel_record import KernelRecord
from pyovn.vswitch.host.link_worker import LinkWorker
from pyovn.vswitch.host.port_devices import PortDevices
from pyovn.vswitch.host.provider import Provider, ProviderContext
from pyovn.vswitch.host.rx import Intake
from pyovn.vswitch.switch import Switch

log = logging.getLogger("bridge")

_ABOUT_DEVICES = OpenDevice, SetDevice, ShapeDevice, CloseDevice, UseDatapath


class SwitchTask:
    """The event loop task that runs a switch and connects it to the host."""

    def __init__(self, process: Process, switch: Switch, dummies: Dummies | None = None) -> None:
        """The switch uses the kernel's devices, or the dummy devices in `dummies` if given."""
        self.switch = switch
        # A replay must divide the work as its recording did, so both keep the budget's deterministic clock.
        if process.loop.recorder is None and process.loop.player is None:
            switch.ofproto.budget.clock = time.monotonic_ns
        self._dummies = dummies
        self._now = process.loop.now
        self._intake = Intake(process.loop, switch, self._carry_out)
        self._intake.serve_without_tasks(self.due)
        is_real = dummies is None and process.loop.player is None and process.loop.recorder is None
        process.logs_in_thread = is_real
        self.worker = Worker(process.loop, self._on_changes_done, has_thread=is_real)
        self._links = LinkWorker(self.worker, switch, self._intake, is_enabled=is_real)
        self._devices = PortDevices(switch, self.worker)
        self._around = ProviderContext(
            process.loop,
            switch,
            self._intake,
            self._devices.lose,
            self._ask_to_renew,
            self._links,
            self.worker,
            process.paths.rundir,
            self._devices.old_filters,
        )
        self._provider: Provider | None = None
        self._chosen = UseDatapath("")
        self._against_module = "--disable-system" if "disable-system" in process.options else ""
        self._claim = HostClaim(process.paths.rundir)
        self._record = KernelRecord(process.paths.rundir)
        self._sessions = Sessions(process, switch, self.worker)
        self._held: list[OpenBridge | Connect] = []
        """The requests that wait for the worker's changes, so that controllers see all ports from the start."""
        self._collectors = Collectors()
        self._encrypted = EncryptedTunnels(switch, self.worker, process.paths.rundir, self._end_short_cuts)
        if dummies is None:
            switch.applied.require_block = self._encrypted.require_block
            self._devices.follow_host()
            Chore(self.worker, _import_openflow).request()
            switch.is_host_busy = self._is_busy
            switch.ofproto.is_setting_links = self._devices.is_setting_links
        self._has_begun = False
        """Whether the current provider has released the stale ports of a previous process."""
        self._must_renew = False
        self._choosing = Chore(self.worker, self._choose_again)
        self.is_final = False
        """Whether to delete the kernel's datapath when this process exits."""
        self._cleaner: subprocess.Popen[bytes] | None = None
        """The process that cleans the kernel if this one crashes. It exists if another switch will follow."""
        process.at_exit.append(self.close)

    def turn(self, now: float) -> bool:
        store = self.switch.store
        if self._dummies is None and not self.switch.leads:
            self.switch.may_lead = not (store.synced and store.has_lock) or self._claim.take(
                "".join(store.rows(OpenvSwitch))
            )
        self._intake.turn(now)
        self.switch.tick(now)
        self._links.turn(now)
        has_output, self.switch.has_output = self.switch.has_output, False
        has_news = self._carry_out() or has_output
        if self._claim.is_held and not self.switch.leads and not self.worker.changes:
            self._claim.release()
            self._encrypted.stand_by()
        if self._provider is not None:
            with LeftOut(lambda: "the upkeep of the datapath"):
                if not self._has_begun and self.switch.is_settled:
                    self._has_begun = True
                    self.worker.submit(self._provider.release_stale_ports)
                self._provider.turn(now)
                if self.switch.leads:
                    self._record.follow(
                        self._provider.datapath.connections,
                        self.switch.applied.ct_limits,
                        uses_module=isinstance(self._provider, ModuleProvider),
                    )
            self._encrypted.turn()
        return self.worker.turn(now) or has_news

    def due(self) -> float:
        if self.switch.ofproto.effects:
            return 0.0
        if not self.switch.may_lead:
            return min(self._now() + RETRY_S, self.worker.due())
        provider_due = NEVER if self._provider is None else self._provider.due()
        return min(
            self.switch.due(),
            self._intake.due(),
            self._sessions.due(),
            self._links.due(),
            self.worker.due(),
            provider_due,
        )

    def unguarded_ports(self) -> dict[str, str]:
        """The reason for each port of the kernel module that lacks the guard, by name."""
        return self._provider.guard.unguarded.copy() if isinstance(self._provider, ModuleProvider) else {}

    def prepare_departure(self) -> None:
        """Leave nothing in the kernel when this process ends, because Open vSwitch will follow. Raises `OSError`."""
        if self._cleaner is None and self._dummies is None:
            self._cleaner = start_cleaner(self._around.rundir)

    def close(self) -> None:
        """Close the provider and all sockets.

        Unless the exit is final, created devices and their addresses stay for the next process.
        """
        self._held.clear()
        self.worker.close()
        self._links.close()
        if self._provider is not None:
            # Open vSwitch can take over the module's datapath, but not the eBPF datapath's devices.
            must_vanish = self._cleaner is not None and isinstance(self._provider, EbpfProvider)
            self._provider.close(is_final=self.is_final or must_vanish)
            if self.is_final or must_vanish:
                self._record.clear()
        self._encrypted.close(lifts_blocks=self._dummies is None and self.is_final)
        if self._cleaner is not None:
            # The next switch may start as soon as this process has ended, so do not leave the work to the cleaner.
            clean_kernel(self._around.rundir)
            self._cleaner.kill()
        self._intake.close()
        self._sessions.close()
        self._devices.close()
        for export in pending_exports(self.switch.ofproto, self._now()):
            self._collectors.send(export)
        self._collectors.close()
        self._claim.release()

    async def _end_short_cuts(self) -> None:
        if isinstance(self._provider, EbpfProvider):
            await self._provider.end_short_cuts()

    def _is_busy(self) -> bool:
        return bool(self.worker.changes) or any(
            type(effect) in _ABOUT_DEVICES for effect in self.switch.ofproto.effects
        )

    def _on_changes_done(self) -> None:
        self.switch.receive(None, HostSettled(), self._now())
        held, self._held = self._held, []
        for effect in held:
            self._carry(effect)

    def _carry_out(self) -> bool:
        effects = self.switch.take()
        others = effects if self._provider is None else self._provider.carry_out(effects)
        if (wanted := [effect for effect in others if isinstance(effect, UseDatapath)]) and self._dummies is None:
            self.worker.submit(partial(self._use_datapath, wanted[-1]))
        for effect in others:
            if self._dummies is None or not self._dummies.carry(effect):
                self._carry(effect)
        if others:
            self._devices.end_group()
        return bool(effects)

    def _carry(self, effect: Effect) -> None:
        match effect:
            case OpenDevice() | SetDevice() | ShapeDevice() | CloseDevice():
                self._devices.submit(effect)
            case Export():
                self._collectors.send(effect)
            case OpenBridge() | Connect() if self.worker.changes:
                self._held.append(effect)
            case OpenBridge(bridge):
                self._sessions.offer(bridge)
            case CloseBridge(bridge):
                self._held = [each for each in self._held if each.bridge != bridge]
                self._sessions.withdraw(bridge)
            case Connect():
                self._sessions.connect(effect)
            case Disconnect(bridge, target):
                self._held = [each for each in self._held if each[:2] != (bridge, target)]
                self._sessions.disconnect(bridge, target)
            case DisconnectClients(bridge):
                self._sessions.disconnect_clients(bridge)

    # Choosing and replacing the datapath provider. These changes block the loop, which has no datapath to serve until
    # they end.

    async def _use_datapath(self, wanted: UseDatapath) -> None:
        """Choose a provider when the first bridge appears, and again when `datapath-provider` changes.

        Without a bridge, a provider is needed only to stop the forwarding that a previous process has left running.
        """
        if wanted.provider and self._devices.open and wanted.provider == self._chosen.provider:
            return
        if wanted.provider and not wanted.bridges and (self._provider is not None or not self._has_leftovers()):
            return
        self._chosen = wanted._replace(reason=wanted.reason or self._against_module)
        if wanted.provider:
            self._choose()
        else:
            self._end(False)
            self._devices.open.clear()

    def _has_leftovers(self) -> bool:
        return self._record.uses_module or has_leftovers(self._now())

    def _choose(self) -> None:
        """Open the best provider. If it replaces another, move the devices and tunnels to it."""
        old = self._provider
        try:
            new = self._provider = open_provider(self._chosen, self._around, old, self._end)
        except Exception:
            self._choosing.request(self._now() + RETRY_S)
            raise
        if new is not old:
            run_blocking(self._devices.move_to(new))
            run_blocking(new.open_tunnels())
            self.switch.use_datapath(new.datapath)
            self.switch.receive(None, DevicesChanged(), self._now())
        log.info("datapath provider: %s", new.datapath.description)

    async def _choose_again(self) -> None:
        if self._provider is None and self._chosen.provider:
            self._ask_to_renew()

    def _ask_to_renew(self) -> None:
        if not self._must_renew:
            self._must_renew = True
            self.worker.submit(self._renew)

    async def _renew(self) -> None:
        if self._must_renew:
            self._end(False)
            self._choose()

    def _end(self, is_final: bool) -> None:
        """Close the provider, and fall back to the Python datapath that is built into the `Switch`."""
        self._has_begun = self._must_renew = False
        if self._provider is not None:
            self.switch.use_datapath(self.switch.userspace)
            self._provider.close(is_final=is_final)
        self._provider = self._devices.provider = None


async def _import_openflow() -> None:
    """Import the OpenFlow modules that would otherwise be read from the disk at their first use."""
    for module in await in_worker(lambda: list(pkgutil.walk_packages(openflow.__path__, f"{openflow.__name__}."))):
        await in_worker(importlib.import_module, module.name)
