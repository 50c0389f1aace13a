"""`problems` prints errors first, and a repeated finding once."""

import json

from pyovn.lab import Network


def test_repeated_warning_is_printed_once_with_a_count_and_after_the_errors():
    lab = Network()
    lab.node("node1", "192.168.0.1", central=True)
    ports = (f"lsp-add web c{n} -- set Logical_Switch_Port c{n} tag={n} external_ids:owner=test" for n in range(1, 13))
    lab.must(
        "node1", f"ovn-nbctl ls-add web -- {' -- '.join(ports)} -- set Logical_Switch web other_config:subnet=junk"
    )
    error, _, warning, fix, others = lab.must("node1", "ovn-nbctl problems").splitlines()
    assert (
        "junk" in error and warning.startswith("Logical_Switch_Port c1: VLAN 1 ") and fix.endswith("c1 tag_request=1")
    )
    assert "an upgrade" in warning and others == "    # 11 more like this: c10, c11, c12 and 8 more; --json lists each"
    assert len(json.loads(lab.must("node1", "ovn-nbctl --json problems"))["problems"]) == 13
