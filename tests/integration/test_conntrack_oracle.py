"""The eBPF and Python datapaths track connections as Linux does. `PYOVN_CONNTRACK_SEEDS=0:5000` selects the seeds of the random packet
sequences.
"""

from __future__ import annotations

import os
from contextlib import ExitStack
from itertools import islice

import pytest

from pyovn.schemas.__main__ import write
from pyovn.vswitch.datapath.ebpf.kernel import RELEASE
from tests.conntrack_oracle.comparison import report
from tests.conntrack_oracle.scripts import script_of
from tests.conntrack_oracle.trackers import EbpfDatapath, Module, PythonDatapath, Router
from tests.integration.needs import need
from tests.integration.test_system_ports import Veths

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.essential]

SEEDS = range(*map(int, os.environ.get("PYOVN_CONNTRACK_SEEDS", "0:500").split(":")))
KNOWN_DIFFERENCES = {2839: "Python chooses the same SNAT port again", 4027: "the source of an ICMP error about a ping that collided"}
"""Seeds that hit a known difference from Linux, which pyovn-differences(7) lists."""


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


def compare(oracle, others):
    seeds = (seed for seed in SEEDS if seed not in KNOWN_DIFFERENCES)
    reports = (f"seed {seed}: {text}" for seed in seeds if (text := report(script_of(seed), oracle, others)))
    if failures := list(islice(reports, 5)):
        pytest.fail("\n\n".join(failures), pytrace=False)


def test_conntrack_of_the_ebpf_and_python_datapaths_agrees_with_nftables(lab):
    compare(Router(lab[0], "r", lab[1]), ours(lab))


def test_conntrack_of_the_ebpf_and_python_datapaths_agrees_with_the_openvswitch_module(lab):
    """Unlike nftables, the module can pass a packet through `ct` twice, and makes TCP window tracking liberal by itself."""
    if not os.path.exists("/sys/module/openvswitch"):
        pytest.skip("the openvswitch module is not loaded")
    module = Module(lab[0], "m", lab[1])
    assert module.is_there, module.provider
    compare(module, ours(lab))
