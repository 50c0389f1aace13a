"""The guides to ACLs, to DHCP and DNS, and to diagnosing a cloud, on simulated hosts.

Packets confirm what the pages say.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

from pyovn.lab import Network, load
from pyovn.lab.page.compare import matches
from pyovn.lab.prompt import Prompt
from pyovn.lab.topology_file import SMALL, read
from tests.docs.pages import ROOT, blocks, console, prose

ACLS = "docs/guides/acls.md"
DHCP = "docs/guides/dhcp-dns.md"
DIAGNOSE = "docs/guides/diagnose.md"
GROUP = "5d1c3a52-0000-4000-8000-000000000001"


def follow(net, host, page, *headings):
    return "".join(net.must(host, f"set -e\n{block}") for block in blocks(page, *headings))


def on_own_machine(directory, script):
    """Run the installed programs in a directory, without any daemon."""
    own = {
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "OVN_RUNDIR": str(directory),
        "OVS_RUNDIR": str(directory),
    }
    return subprocess.run(["sh", "-ec", script], cwd=directory, env=own, capture_output=True, text=True, timeout=120)


def type_in(prompt, block):
    """Type a block's lines at the lab's prompt as the guide says; returns their exit statuses."""
    return {prompt.run(f"node1 {line}").status for line in block.splitlines()}


def check_in_ci(prompt, directory):
    export, job = blocks(ACLS, "Check in CI")
    assert type_in(prompt, export) == {0}
    copies = re.findall("`(copy .*?)`", prose(ROOT / ACLS))
    assert {prompt.run(line).status for line in copies} == {0}
    return on_own_machine(directory, job)


def test_acl_guide_can_be_typed_into_the_lab_and_its_check_notices_a_hole(tmp_path):
    net = load(SMALL)
    prompt = Prompt(net, read(SMALL), lambda name, data: (tmp_path / name).write_bytes(data))
    vm1, db1, db2 = (net.vms[name] for name in ("vm1", "db1", "db2"))
    for vm, port in ((db2, 22), (db2, 5432), (vm1, 80)):
        vm.serve(port)
    (harmful,) = blocks(ACLS, "Refuse a harmful change")
    for block in blocks(ACLS):
        assert type_in(prompt, block) == {int(block == harmful)}, block
    checked = check_in_ci(prompt, tmp_path)
    assert checked.returncode == 0, checked
    assert vm1.request(db2, 5432) and db2.request(vm1, 80)
    assert not vm1.request(db2, 22) and not db1.request(db2, 5432)

    net.must("node1", harmful.replace("--check=policy.txt", ""))
    assert vm1.request(db2, 22)
    checked = check_in_ci(prompt, tmp_path)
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


def take_copy(net, block, directory):
    net.must("node1", f"set -e\n{block}")
    for name in ("nb.db", "sb.db"):
        (directory / name).write_text(net.must("node1", f"cat {name}"))


def test_diagnosis_guide_finds_the_missing_security_group_rule_in_a_copy(tmp_path):
    net = load("switch: {shop: {subnet: 10.0.0.0/24, vms: [web1, db1]}}")
    group = "pg_" + GROUP.replace("-", "_")
    net.nbctl("pg-add", "neutron_pg_drop", "web1", "db1", "--", "pg-add", group, "web1", "db1")
    net.nbctl("set", "Port_Group", group, f'external_ids:"neutron:security_group_id"={GROUP}')
    for port, vm in net.vms.items():
        net.nbctl("lsp-set-port-security", port, f"{vm.mac} {vm.address}")
        net.nbctl("set", "Logical_Switch_Port", port, f'external_ids:"neutron:security_group_ids"={GROUP}')
    net.nbctl("acl-add", "neutron_pg_drop", "to-lport", "1001", "outport == @neutron_pg_drop && ip", "drop")
    net.nbctl("--wait=hv", "acl-add", group, "from-lport", "1002", f"inport == @{group} && ip4", "allow-related")
    net.vms["db1"].serve(5432)
    assert not net.vms["web1"].request(net.vms["db1"], 5432)

    copying, looking, checking = blocks(DIAGNOSE)
    take_copy(net, copying, tmp_path)
    overview = on_own_machine(tmp_path, looking)
    assert overview.returncode == 0 and "web1" in overview.stdout, overview
    ((question, shown),) = console(DIAGNOSE)
    answer = on_own_machine(tmp_path, question)
    assert answer.returncode == 1 and matches(shown, answer.stdout), answer
    checked = on_own_machine(tmp_path, checking)
    assert checked.returncode == 1 and "1 of 2 hold" in checked.stdout, checked

    # Neutron makes this ACL from the suggested rule.
    rule = f"outport == @{group} && ip4 && ip4.src == {net.vms['web1'].address}/32 && tcp && tcp.dst == 5432"
    net.nbctl("--wait=hv", "acl-add", group, "to-lport", "1002", rule, "allow-related")
    assert net.vms["web1"].request(net.vms["db1"], 5432)
    take_copy(net, copying, tmp_path)
    checked = on_own_machine(tmp_path, checking)
    assert checked.returncode == 0 and "2 of 2 hold" in checked.stdout, checked


def test_outside_page_goes_from_unknown_to_yes():
    page = "docs/reference/outside.md"
    switches = "web: {subnet: 10.0.1.0/24, dhcp: true, vms: [vm1]}, db: {subnet: 10.0.2.0/24, dhcp: true, vms: [db1]}"
    net = load(f"hosts: 1\nswitch: {{{switches}}}")
    net.must("node1", "ip link add uplink up type veth peer name far && ip link set far up")
    net.must("node1", "ovs-vsctl add-br br-ex -- add-port br-ex uplink")
    net.must("node1", "ovs-vsctl set Open_vSwitch . external_ids:ovn-bridge-mappings=physnet1:br-ex")
    for number, switch in enumerate(("web", "db"), 1):
        dhcp = net.nbctl("--bare", "--columns=_uuid", "find", "DHCP_Options", f"cidr=10.0.{number}.0/24").strip()
        net.nbctl("set", "DHCP_Options", dhcp, f"options:router=10.0.{number}.1")
        net.nbctl("lsp-add-localnet-port", switch, f"{switch}-uplink", "physnet1")
        net.nbctl("--wait=hv", "set", "Logical_Switch_Port", f"{switch}-uplink", f"tag_request={10 * number}")
    (model,) = blocks(page, language="toml")
    net.must("node1", f"cat >outside.toml <<'END'\n{model}END")
    for (question, shown), status in zip(console(page), (2, 0), strict=True):
        answer = net.sh("node1", question)
        assert (answer.status, answer.err) == (status, "") and matches(shown, answer.out), answer
