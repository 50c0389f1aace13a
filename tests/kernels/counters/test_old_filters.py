"""Open vSwitch's tc filters are removed, and those of other software stay."""

import re
from contextlib import closing

import pytest

from pyovn.runtime.linux.namespaces import within
from pyovn.vswitch.host.old_filters import remove_filters
from tests.kernels.counters.host import Host

pytestmark = pytest.mark.integration

COOKIE = "cookie " + "ab" * 16


@pytest.fixture
def host(tmp_path):
    with closing(Host(tmp_path, "module")) as made:
        yield made


@pytest.mark.parametrize(
    ("qdisc", "place"),
    [("ingress", "dev p1 ingress"), ("clsact", "dev p1 egress"), ("ingress_block 7 ingress", "block 7")],
)
def test_only_offloaded_flows_are_removed_and_only_when_asked(host, qdisc, place):
    host.run(f"tc qdisc add dev p1 {qdisc}")
    host.run(f"tc filter add {place} pref 2 protocol ip handle 1 flower dst_ip 10.0.0.1 action drop cookie 12")
    host.run(f"tc filter add {place} pref 2 protocol ip handle 2 flower dst_ip 10.0.0.2 action goto chain 5 {COOKIE}")
    host.run(f"tc filter add {place} pref 2 protocol ip chain 5 handle 3 flower action drop {COOKIE}")

    with within(host.namespace):
        assert remove_filters("p1", flows_too=False)
    assert sorted(re.findall(r"handle 0x(\d)", host.run(f"tc filter show {place}"))) == ["1", "2", "3"]
    with within(host.namespace):
        assert not remove_filters("p1", flows_too=True)
    assert re.findall(r"handle 0x(\d)", host.run(f"tc filter show {place}")) == ["1"]
