"""The guides to ACLs, to DHCP and DNS, and to diagnosing a cloud, on simulated hosts. Packets confirm what the pages say."""

import os
import subprocess
import sys
from pathlib import Path

from pyovn.lab import Network, load
from pyovn.lab.page.compare import matches
from pyovn.lab.topology_file import SMALL
from tests.docs.pages import blocks, console

ACLS, DHCP, DIAGNOSE = "docs/guides/acls.md", "docs/guides/dhcp-dns.md", "docs/guides/diagnose.md"
GROUP = "5d1c3a52-0000-4000-8000-000000000001"


def follow(net, host, page, *headings):
    return "".join(net.must(host, f"set -e\n{block}") for block in blocks(page, *headings))


def on_copies(net, directory, script, *files):
    """Copy files out of the lab, and run the installed programs on them."""
    for name in files:
        (directory / name).write_text(net.must("node1", f"cat {name}"))
    own = {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}", "OVN_RUNDIR": str(directory), "OVS_RUNDIR": str(directory)}
    return subprocess.run(["sh", "-ec", script], cwd=directory, env=own, capture_output=True, text=True, timeout=120)


def check_in_ci(net, directory):
    export, job = blocks(ACLS, "Check in CI")
    net.must("node1", export)
    return on_copies(net, directory, job, "nb.db", "policy.txt")


def test_acl_guide_protects_the_databases_and_its_check_notices_a_hole(tmp_path):
    net = load(SMALL)
    vm1, db1, db2 = (net.vms[name] for name in ("vm1", "db1", "db2"))
    for vm, port in ((db2, 22), (db2, 5432), (vm1, 80)):
        vm.serve(port)
    follow(net, "node1", ACLS, "Group the ports", "Deny by default", "Write down the policy")
    checked = check_in_ci(net, tmp_path)
    assert checked.returncode == 0, checked
    (harmful,) = blocks(ACLS, "Refuse a harmful change")
    assert net.sh("node1", harmful).status == 1
    assert vm1.request(db2, 5432) and db2.request(vm1, 80)
    assert not vm1.request(db2, 22) and not db1.request(db2, 5432)

    net.must("node1", harmful.replace("--check=policy.txt", ""))
    assert vm1.request(db2, 22)
    checked = check_in_ci(net, tmp_path)
    assert checked.returncode == 1 and "all except tcp/5432" in checked.stdout, checked


def test_dhcp_guide_gives_a_vm_of_the_tutorial_its_address_and_names():
    net = Network()
    net.node("host1", "192.0.2.1", central=True)
    net.overlay()
    tutorial = "docs/tutorials/getting-started.md"
    follow(net, "host1", tutorial, "Connect two VMs")
    net.must("host1", blocks(tutorial, "Add a second host")[0])
    follow(net, "host1", tutorial, "Add a load balancer")

    follow(net, "host1", DHCP, "Serve addresses")
    assert "10.0.0.2/24" in net.must("host1", "ip -n vm2 address")
    assert "default via 10.0.0.254" in net.must("host1", "ip -n vm2 route")
    assert "10.0.0.100" in follow(net, "host1", DHCP, "Let OVN choose addresses")
    assert follow(net, "host1", DHCP, "Serve names").split()[-1] == "10.0.0.3"


def test_diagnosis_guide_finds_the_missing_security_group_rule_in_a_copy(tmp_path):
    net = load("switch: {shop: {subnet: 10.0.0.0/24, vms: [web1, db1]}}")
    group = "pg_" + GROUP.replace("-", "_")
    net.nbctl("pg-add", "neutron_pg_drop", "web1", "db1", "--", "pg-add", group, "web1", "db1")
    net.nbctl("set", "Port_Group", group, f'external_ids:"neutron:security_group_id"={GROUP}')
    for port in net.vms:
        net.nbctl("set", "Logical_Switch_Port", port, f'external_ids:"neutron:security_group_ids"={GROUP}')
    net.nbctl("acl-add", "neutron_pg_drop", "to-lport", "1001", "outport == @neutron_pg_drop && ip", "drop")
    net.nbctl("--wait=hv", "acl-add", group, "from-lport", "1002", f"inport == @{group} && ip4", "allow-related")
    net.vms["db1"].serve(5432)
    assert not net.vms["web1"].request(net.vms["db1"], 5432)

    follow(net, "node1", DIAGNOSE, "Take a copy")
    overview = on_copies(net, tmp_path, *blocks(DIAGNOSE, "Look around"), "nb.db", "sb.db")
    assert overview.returncode == 0 and "web1" in overview.stdout, overview
    ((question, shown),) = console(DIAGNOSE, "Explain a fault")
    answer = on_copies(net, tmp_path, question)
    assert answer.returncode == 1 and matches(shown, answer.stdout), answer
