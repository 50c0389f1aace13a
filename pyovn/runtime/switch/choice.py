"""Chooses the host's datapath provider."""

from __future__ import annotations

from pyovn.runtime.switch.provider import Provider, Surroundings
from pyovn.runtime.switch.userspace import UserspaceProvider
from pyovn.vswitch.effects import UseDatapath


def open_provider(wanted: UseDatapath, around: Surroundings, present: Provider | None) -> Provider:
    """The best provider that the settings and the host allow; `present` if that is it. Its description says why."""
    provider = present if isinstance(present, UserspaceProvider) else UserspaceProvider(around)
    refusal = provider.use_ebpf(wanted.provider != "python") or (wanted.reason if wanted.provider == "python" else "")
    provider.datapath.shortcuts.alone = refusal
    provider.datapath.description = f"Python ({refusal})" if refusal else "eBPF"
    return provider
