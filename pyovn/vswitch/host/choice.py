"""Chooses the host's datapath provider: the openvswitch module, else eBPF, else Python."""

from __future__ import annotations

import logging
import platform
from collections.abc import Callable

from pyovn.runtime.linux import netdev
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.schemas.vswitch import Bridge
from pyovn.vswitch.datapath.ebpf.kernel import RELEASE
from pyovn.vswitch.datapath.ebpf.leftovers import UPCALL_TAP_NAMES, Leftovers
from pyovn.vswitch.datapath.ebpf.provider import EbpfProvider
from pyovn.vswitch.datapath.module.families import Families
from pyovn.vswitch.datapath.module.provider import (
    ModuleProvider,
    delete_datapath,
    delete_flows,
    existing_ports,
    has_running_switch,
)
from pyovn.vswitch.effects import UseDatapath
from pyovn.vswitch.host.provider import Provider, ProviderContext
from pyovn.vswitch.host.userspace import UserspaceProvider

log = logging.getLogger("bridge")


def open_provider(
    wanted: UseDatapath, context: ProviderContext, present: Provider | None, end: Callable[[bool], None]
) -> Provider:
    """Open the best provider that the settings and the host allow. Its description says why it was chosen.

    If the best provider is `present`, it is returned unchanged. Otherwise `end(is_final)` is called to close `present`.
    The eBPF and Python datapaths take over each other's devices and connections.
    """
    module = _module(wanted, context, present)
    if not isinstance(module, str):
        if module is not present:
            end(True)
            Leftovers(context.loop.now()).remove()
        return module
    if wanted.provider == "module":
        log.error("other_config:datapath-provider=module cannot be used: %s", module)
    refusal = wanted.reason if wanted.provider == "python" else ""
    if platform.machine() == "aarch64" and wanted.provider in ("auto", "module"):
        refusal = "eBPF is untested on Arm64; other_config:datapath-provider=ebpf selects it"
    if not isinstance(present, UserspaceProvider if refusal else EbpfProvider):
        end(isinstance(present, ModuleProvider))
        present, refusal = _open_own(context, refusal)
    assert isinstance(present, UserspaceProvider | EbpfProvider)
    present.datapath.description = (
        f"Python ({'; '.join(dict.fromkeys((module, refusal)))})" if refusal else f"eBPF ({module})"
    )
    return present


def has_leftovers(now: float) -> bool:
    """Whether the eBPF datapath of a previous process is still in the kernel."""
    leftovers = Leftovers(now)
    leftovers.take_connections(is_wanted=False)
    return leftovers.are_there


def _open_own(context: ProviderContext, refusal: str) -> tuple[Provider, str]:
    """Open the eBPF datapath or, if that is refused or fails, the Python datapath.

    Returns the provider, and the reason why eBPF is not used.
    """
    leftovers = Leftovers(context.loop.now())
    if not refusal:
        try:
            return EbpfProvider(context, leftovers), ""
        except (OSError, NetdevError) as error:
            refusal = ebpf_refusal(error, RELEASE)
    return UserspaceProvider(context, leftovers), refusal


def ebpf_refusal(error: Exception, release: list[int]) -> str:
    """The reason why eBPF has failed.

    An older kernel is tried all the same, because distributions backport features.
    """
    if release < [6, 1]:
        return f"eBPF needs Linux 6.1 or later, and this is {release[0]}.{release[1]} ({error})"
    return f"the kernel does not accept the eBPF programs ({error})"


def _module(wanted: UseDatapath, context: ProviderContext, present: Provider | None) -> Provider | str:
    """The provider for the openvswitch module, or the reason why the module cannot be used."""
    if isinstance(present, ModuleProvider):
        return wanted.reason or present
    try:
        families = Families()
    except OSError:
        return wanted.reason or "the kernel has no openvswitch module"
    try:
        reason = _against(wanted, context, families)
        if not reason:
            return ModuleProvider(families, context)
    except OSError as error:
        reason = f"the openvswitch module cannot create a datapath: {error.strerror}"
    families.channel.close()
    return reason


def _against(wanted: UseDatapath, context: ProviderContext, families: Families) -> str:
    """The reason not to use the module, if any. Also stops the forwarding that this switch will not take over."""
    ports = existing_ports(families)
    is_ours = not set(ports).isdisjoint(wanted.bridges)
    is_abandoned = bool(ports) and not is_ours and not has_running_switch(families)
    if wanted.reason:
        # A switch with only netdev bridges may run beside the host's main switch, which may just be restarting.
        if is_ours or (is_abandoned and wanted.provider != "auto" and _has_system_bridge(context)):
            delete_datapath(families)
        return wanted.reason

    if not is_ours and wanted.provider != "module":
        if ports and not is_abandoned:
            return "the module's datapath has the bridges of another switch"
        # Stay with the eBPF or Python datapath, because the module would recreate the devices of internal ports and
        # lose their addresses.
        if any(map(netdev.read_link, (*UPCALL_TAP_NAMES, *wanted.bridges))):
            return "the host has run without the openvswitch module since it was booted"
    if is_abandoned:
        log.info("taking over the module's datapath from a stopped switch that had other bridges")
        delete_flows(families)
    return ""


def _has_system_bridge(context: ProviderContext) -> bool:
    return any(row.datapath_type != "netdev" for row in context.switch.store.rows(Bridge).values())
