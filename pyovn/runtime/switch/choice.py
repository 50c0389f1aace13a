"""Chooses the host's datapath provider."""

from __future__ import annotations

import logging

from pyovn.runtime.ebpf.kernel import remove_leftovers
from pyovn.runtime.ebpf.provider import EbpfProvider
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.runtime.switch.provider import Provider, Surroundings
from pyovn.runtime.switch.userspace import UserspaceProvider
from pyovn.vswitch.effects import UseDatapath

log = logging.getLogger("bridge")


def open_provider(wanted: UseDatapath, around: Surroundings, present: Provider | None) -> Provider:
    """The best provider that the settings and the host allow; `present` if that is it. Its description says why."""
    if wanted.provider == "ebpf":
        try:
            return present if isinstance(present, EbpfProvider) else EbpfProvider(around)
        except (OSError, NetdevError) as error:
            log.warning("the eBPF datapath cannot be used (%s)", error)
    if not isinstance(present, EbpfProvider):
        remove_leftovers()
    provider = present if isinstance(present, UserspaceProvider) else UserspaceProvider(around)
    refusal = provider.use_ebpf(wanted.provider != "python") or (wanted.reason if wanted.provider == "python" else "")
    provider.datapath.shortcuts.alone = refusal
    provider.datapath.description = f"Python ({refusal})" if refusal else "eBPF"
    return provider
