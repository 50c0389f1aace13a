"""Chooses the host's datapath provider: the openvswitch module, else eBPF, else Python."""

from __future__ import annotations

import logging

from pyovn.runtime.ebpf.kernel import remove_leftovers
from pyovn.runtime.ebpf.provider import EbpfProvider
from pyovn.runtime.linux import netdev
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.runtime.openvswitch.families import Families
from pyovn.runtime.openvswitch.provider import ModuleProvider, delete_datapath, existing_ports
from pyovn.runtime.switch.fastpath import UPLINK
from pyovn.runtime.switch.provider import Provider, Surroundings
from pyovn.runtime.switch.userspace import UserspaceProvider
from pyovn.vswitch.effects import UseDatapath

log = logging.getLogger("bridge")


def open_provider(wanted: UseDatapath, around: Surroundings, present: Provider | None) -> Provider:
    """The best provider that the settings and the host allow; `present` if that is it. Its description says why."""
    if wanted.provider != "ebpf" and not isinstance(present, EbpfProvider):
        remove_leftovers()
    module = _module(wanted, around, present)
    if not isinstance(module, str):
        return module
    if wanted.provider == "module":
        log.error("other_config:datapath-provider=module cannot be followed: %s", module)
    if wanted.provider == "ebpf":
        try:
            return present if isinstance(present, EbpfProvider) else EbpfProvider(around)
        except (OSError, NetdevError) as error:
            log.warning("the eBPF datapath cannot be used (%s)", error)
            remove_leftovers()
    provider = present if isinstance(present, UserspaceProvider) else UserspaceProvider(around)
    refusal = provider.use_ebpf(wanted.provider != "python") or (wanted.reason if wanted.provider == "python" else "")
    provider.datapath.shortcuts.alone = refusal
    provider.datapath.description = f"Python ({'; '.join(dict.fromkeys((module, refusal)))})" if refusal else f"eBPF shortcuts ({module})"
    return provider


def _module(wanted: UseDatapath, around: Surroundings, present: Provider | None) -> Provider | str:
    """The module's provider, or the reason against it."""
    if isinstance(present, ModuleProvider):
        return wanted.reason or present
    try:
        families = Families()
    except OSError:
        return wanted.reason or "the kernel has no openvswitch module"
    try:
        reason = _against(wanted, families)
        if not reason:
            return ModuleProvider(families, around)
    except OSError as error:
        reason = f"the openvswitch module makes no datapath: {error.strerror}"
    families.channel.close()
    return reason


def _against(wanted: UseDatapath, families: Families) -> str:
    ports = existing_ports(families)
    is_ours = not set(ports).isdisjoint(wanted.bridges)
    if wanted.reason and is_ours:
        delete_datapath(families)
    if wanted.reason or is_ours or wanted.provider == "module":
        return wanted.reason
    if ports:
        return "the module's datapath has the bridges of another switch"
    # Another provider would make the devices of internal ports anew, without their addresses.
    if any(map(netdev.read_link, (UPLINK, *wanted.bridges))):
        return "the host has run without the openvswitch module since it was booted"
    return ""
