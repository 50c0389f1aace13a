"""A host writes its own southbound rows. Nothing in them may become a command for root, or choose its machine."""

import json
import shlex

import pytest

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import atom
from pyovn.catalogue.host_facts import IgnoredSetting
from pyovn.catalogue.reports import encode, report_of
from pyovn.lab import Network

CHASSIS = "h9"
INJECTED = "touch marker"


@pytest.fixture
def net():
    """Two hosts with a tunnel type each. The test writes the rows of the second, which has the port `vm2`."""
    net = Network()
    net.node("central1", "192.0.2.1", central=True)
    net.overlay()
    net.must("central1", "ovn-nbctl ls-add bank -- lsp-add bank vm1 -- lsp-add bank vm2")
    net.must("central1", "ovn-nbctl lsp-set-addresses vm1 '02:00:00:00:00:01 10.0.0.1'")
    net.must("central1", "ovn-nbctl lsp-set-addresses vm2 '02:00:00:00:00:02 10.0.0.2'")
    net.must("central1", "ovs-vsctl add-port br-int vm1 -- set interface vm1 type=internal external_ids:iface-id=vm1")
    net.must("central1", "ovn-nbctl --wait=hv sync")
    net.must("central1", f"ovn-sbctl chassis-add {CHASSIS} vxlan 192.0.2.9 -- lsp-bind vm2 {CHASSIS}")
    return net


def set_hostname(net, hostname):
    net.must("central1", shlex.join(["ovn-sbctl", "set", "Chassis", CHASSIS, f"hostname={atom(hostname)}"]))


def publish(net, ids):
    chassis = net.must("central1", f"ovn-sbctl get Chassis {CHASSIS} _uuid").strip()
    columns = [f"external_ids:{key}={atom(value)}" for key, value in ids.items()]
    words = ["ovn-sbctl", "create", "Chassis_Private", f"name={CHASSIS}", f"chassis={chassis}", *columns]
    net.must("central1", shlex.join(words))


def problems(net, text):
    found = json.loads(net.must("central1", "pyovn problems --json"))["problems"]
    return [each for each in found if text in each["text"]]


@pytest.mark.parametrize("subject", ["host", "port:vm1", "uplink:vm1", "network:outside"])
def test_command_in_a_report_is_not_offered_but_its_finding_is_shown(net, subject):
    ids = {
        "ovn-problems": "outdated flows\noutdated logs",
        "ovn-remedies": f"ovn-nbctl acl-del bank\n{INJECTED}",
        "ovn-subjects": f"{subject}\n{subject}",
    }
    publish(net, ids)
    assert [each["fix"] for each in problems(net, "outdated")] == [None, None]
    for command in ("pyovn problems", "pyovn why vm1 vm2", "pyovn why --json vm1 vm2"):
        printed = net.sh("central1", command).out
        assert "acl-del" not in printed and INJECTED not in printed


def test_hostname_makes_the_machine_of_a_fix_a_guess(net):
    net.must("central1", "ovn-sbctl chassis-add h2 geneve 192.0.2.2")
    set_hostname(net, CHASSIS)
    (finding,) = problems(net, "no tunnel")
    assert (finding["run_on"], finding["guesses"]) == (CHASSIS, [])

    set_hostname(net, "database1")
    guess = "database1 is a guess: a host can claim any hostname, so check that its system-id is h9"
    (finding,) = problems(net, "no tunnel")
    assert (finding["run_on"], finding["guesses"]) == ("database1", [guess])
    answer = json.loads(net.sh("central1", "pyovn why --json vm1 vm2").out)
    assert (answer["run_on"], answer["guesses"]) == (["database1"], [guess])


@pytest.mark.parametrize("hostname", [f"h9\n{INJECTED}", f"h9; {INJECTED}", "-oProxyCommand=x", "this host"])
def test_invalid_hostname_reaches_no_fix(net, hostname):
    net.must("central1", "ovn-sbctl chassis-add h2 geneve 192.0.2.2")
    set_hostname(net, hostname)
    fix = f"ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-type=geneve  # on {CHASSIS}"
    (finding,) = problems(net, "no tunnel")
    assert (finding["fix"], finding["run_on"]) == (fix, CHASSIS)
    answer = json.loads(net.sh("central1", "pyovn why --json vm1 vm2").out)
    assert (answer["remedy"], answer["run_on"]) == ([fix], [CHASSIS])


@pytest.mark.parametrize("question", ["vm1 vm2", "vm2 vm1", "--json vm2 vm1"])
def test_invalid_hostname_is_not_shown_where_a_user_might_copy_it(net, question):
    net.must("central1", f"ovn-sbctl chassis-del {CHASSIS}")
    net.must("central1", f"ovn-sbctl chassis-add {CHASSIS} geneve 192.0.2.9 -- lsp-bind vm2 {CHASSIS}")
    set_hostname(net, f"h2: {INJECTED} #")
    printed = net.sh("central1", f"pyovn why {question}").out
    assert CHASSIS in printed and INJECTED not in printed


def test_report_cannot_be_attached_to_another_host(net):
    other = net.must("central1", "ovn-sbctl get Chassis central1 _uuid").strip()
    publish(net, encode([report_of(Fault("useless setting"), IgnoredSetting("ovn-remote"))]))
    net.must("central1", f"ovn-sbctl set Chassis_Private {CHASSIS} chassis={other}")
    (finding,) = problems(net, "useless setting")
    assert finding["fix"] == "ovs-vsctl remove Open_vSwitch . external_ids ovn-remote"
    assert finding["run_on"] == CHASSIS


@pytest.mark.parametrize("tool", ["pyovn doctor", "pyovn why vm1 vm2", "pyovn problems", "pyovn preview lsp-del vm2"])
def test_no_tool_lets_a_column_of_a_host_add_a_line(net, tool):
    text = atom(f"x\n{INJECTED}")
    columns = [f"hostname={text}", f"transport_zones={text}", f"other_config:ovn-bridge-mappings={text}"]
    net.must("central1", shlex.join(["ovn-sbctl", "set", "Chassis", CHASSIS, *columns]))
    net.must("central1", "ovn-sbctl chassis-add h2 geneve 192.0.2.2")
    net.must("central1", shlex.join(["ovn-sbctl", "set", "Chassis", "h2", f"transport_zones={text}"]))
    lines = net.sh("central1", tool).out.splitlines()
    assert lines and not any(line.startswith(INJECTED) for line in lines)

    def check_fixes(entry):
        for command in [entry.get("fix") or "", *entry.get("remedy", ()), *entry.get("guesses", ())]:
            assert "\n" not in command
        for key in ("text", "sentence", "problem", "host"):
            assert "\n" not in (entry.get(key) or "")
        return entry

    program, verb, *words = tool.split()
    json.loads(net.sh("central1", shlex.join([program, verb, "--json", *words])).out, object_hook=check_fixes)
