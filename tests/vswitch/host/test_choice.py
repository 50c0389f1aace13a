"""The reason that the switch gives for not using eBPF."""

from __future__ import annotations

import pytest

from pyovn.vswitch.host import choice


@pytest.mark.parametrize(
    ("release", "reason"),
    [
        ([5, 15], "eBPF needs Linux 6.1 or later, and this is 5.15 (no)"),
        ([6, 1], "the kernel does not accept the eBPF programs (no)"),
    ],
)
def test_old_kernel_is_told_which_version_ebpf_needs(release, reason):
    assert choice.ebpf_refusal(OSError("no"), release) == reason
