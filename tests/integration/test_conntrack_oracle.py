"""The eBPF and Python datapaths track connections as Linux does.

`PYOVN_CONNTRACK_SEEDS=0:5000` selects the seeds of the random packet sequences.
"""

from __future__ import annotations

import os
from contextlib import ExitStack
from itertools import islice, takewhile

import pytest

from pyovn.schemas.__main__ import write
from pyovn.vswitch.datapath.ebpf.kernel import RELEASE
from pyovn.vswitch.datapath.interface import Status
from tests.conntrack_oracle.comparison import last_result, report
from tests.conntrack_oracle.scripts import Ends, Script, Step, script_of
from tests.conntrack_oracle.trackers import EbpfDatapath, Module, PythonDatapath, Router
from tests.integration.needs import need
from tests.integration.veths import Veths

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.essential]

SEEDS = range(*map(int, os.environ.get("PYOVN_CONNTRACK_SEEDS", "0:500").split(":")))
KNOWN_DIFFERENCES = {
    2839: "Python chooses the same SNAT port again",
    4027: "the source of an ICMP error about a ping that collided",
}
"""Seeds that hit a known difference from Linux."""
SYN = 2
RST = 4
ACK = 16
ENDS = Ends(family=6, protocol=6, src=2, dst=20, sport=5060, dport=80)
INEXACT_RESET = Script(
    [
        Step(ENDS, is_reply=False, flags=ACK, sequence=562, acknowledgment=4497, window=0),
        Step(ENDS, is_reply=True, flags=ACK, sequence=4497, acknowledgment=562, window=65535, size=1),
        Step(ENDS, is_reply=False, flags=ACK, sequence=562, acknowledgment=4497, window=65535),
        Step(ENDS, is_reply=False, flags=RST | ACK, sequence=1012, acknowledgment=4497, window=65535, size=50),
    ],
    1,
)
"""The connection stays established. Some kernels then keep it for `CLOSE_TIMEOUT_S`, and others for 300 s, as pyovn
does.
"""
CLOSE_TIMEOUT_S = 10
STRAY_SYN_ACK = 493
"""A seed on which Linux 6.18.44, one of the former, also differs: after a stray SYN-ACK, it stays in SYN_SENT despite
the genuine one.
"""
STRAY_HANDSHAKE_RESET = Script(
    [
        Step(ENDS, is_reply=False, flags=SYN, sequence=780_161_367, acknowledgment=0, window=1400),
        Step(ENDS, is_reply=True, flags=RST | ACK, sequence=0, acknowledgment=4_294_965_311, window=29200),
    ],
    3,
)
"""The reset does not answer the SYN. Older kernels count it as a reply, as pyovn does, and Linux 7.3 does not."""
STRAY_HANDSHAKE_RESETS = {94, 120, 174}
"""The seeds in which a server sends a reset with wrong numbers during the handshake."""


@pytest.fixture
def lab(tmp_path):
    need("nft")
    if RELEASE < [6, 12]:
        pytest.skip("older kernels have other time-outs after a reset")
    write(tmp_path / "schemas")
    with ExitStack() as opened:
        opened.callback((made := Veths(tmp_path)).stop)
        yield made, opened


def ours(lab):
    ebpf = EbpfDatapath(lab[0], "e", lab[1])
    if not ebpf.is_there:
        assert "not permitted" in ebpf.provider or "not implemented" in ebpf.provider, ebpf.provider
        pytest.skip(ebpf.provider)
    return [PythonDatapath(), ebpf]


def without_resets(script):
    """The script up to its first TCP reset."""
    return script._replace(
        steps=list(takewhile(lambda step: not (isinstance(step, Step) and step.flags & RST), script.steps))
    )


def compare(oracle, others):
    scripts = {seed: script_of(seed) for seed in SEEDS if seed not in KNOWN_DIFFERENCES}
    (timeout_s,) = last_result(oracle, INEXACT_RESET).timeouts
    expires_early = timeout_s <= CLOSE_TIMEOUT_S
    if expires_early:
        scripts = {seed: without_resets(script) for seed, script in scripts.items() if seed != STRAY_SYN_ACK}
    ((*_, status),) = last_result(oracle, STRAY_HANDSHAKE_RESET).connections
    ignores_stray_resets = Status.SEEN_REPLY not in status
    if ignores_stray_resets:
        scripts = {seed: script for seed, script in scripts.items() if seed not in STRAY_HANDSHAKE_RESETS}
    reports = (f"seed {seed}: {text}" for seed, script in scripts.items() if (text := report(script, oracle, others)))
    if failures := list(islice(reports, 5)):
        pytest.fail("\n\n".join(failures), pytrace=False)
    if expires_early:
        pytest.xfail(
            f"this kernel has another timeout after an inexact reset; resets and seed {STRAY_SYN_ACK} were not compared"
        )
    if ignores_stray_resets:
        seeds = sorted(STRAY_HANDSHAKE_RESETS)
        pytest.xfail(f"this kernel ignores a stray reset during the handshake; the seeds {seeds} were not compared")


def test_conntrack_of_the_ebpf_and_python_datapaths_agrees_with_nftables(lab):
    compare(Router(lab[0], "r", lab[1]), ours(lab))


def test_conntrack_of_the_ebpf_and_python_datapaths_agrees_with_the_openvswitch_module(lab):
    """Unlike nftables, the module can pass a packet through `ct` twice, and makes TCP window tracking liberal by
    itself.
    """
    if not os.path.exists("/sys/module/openvswitch"):
        pytest.skip("the openvswitch module is not loaded")
    module = Module(lab[0], "m", lab[1])
    assert module.is_there, module.provider
    compare(module, ours(lab))
