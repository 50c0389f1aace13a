"""The checkout reads the whole of each file that the previous release writes."""

import json
import re
import shlex
import tomllib

import pytest

from tests.previous.documented import old_blocks
from tests.previous.hosts import NEW, OLD

DATABASES = "ovn/ovnnb_db.db", "ovn/ovnsb_db.db", "ovn/ovn_ic_nb_db.db", "ovn/ovn_ic_sb_db.db", "openvswitch/conf.db"


@pytest.fixture(scope="module")
def stopped_host(make_host):
    host = make_host(OLD)
    host.build_network()
    host.must("""
        ovn-nbctl --wait=sb ls-add gone -- lsp-add web gone -- set NB_Global . external_ids:note='"größe\\n"'
        ovn-nbctl --wait=sb ls-del gone -- lsp-del gone
        ovn-ctl --no-monitor start_ic_ovsdb
        ovn-ic-nbctl ts-add transit
        ovn-ic-sbctl create Availability_Zone name=zone1
    """)
    host.kill_daemons()
    return host


@pytest.fixture
def host(stopped_host):
    stopped_host.release = OLD
    return stopped_host


def with_both(host, command):
    host.release = OLD
    old = host.must(command)
    host.release = NEW
    return old, host.must(command)


def rows_of(host, path):
    """All rows of a database file by UUID, with all columns."""
    schema = json.loads(path.read_text().splitlines()[1])
    transaction = [schema["name"]]
    for name, table in schema["tables"].items():
        transaction.append({"op": "select", "table": name, "where": [], "columns": ["_uuid", *table["columns"]]})
    results = json.loads(host.must(f"ovsdb-tool query {path} {shlex.quote(json.dumps(transaction))}"))
    return {row["_uuid"][1]: row for result in results for row in result["rows"]}


@pytest.mark.parametrize("name", [*DATABASES, "home/nb.backup"])
def test_database_keeps_all_rows_as_a_log_and_compacted(host, name):
    log = host.folder / name
    compacted = log.with_suffix(".compacted")
    host.must(f"ovsdb-tool compact {log} {compacted}")
    rows = rows_of(host, log)
    assert rows

    host.release = NEW
    assert rows_of(host, log) == rows
    assert rows_of(host, compacted) == rows


def test_log_keeps_its_transactions_and_their_ids(host):
    old, new = map(json.loads, with_both(host, "pyovn undo --all --json --file=nb.db"))
    assert len(old) > 5
    assert_contains(new, old)


def assert_contains(new, old):
    """Two JSON values are equal, apart from new keys."""
    if isinstance(old, dict):
        for key, value in old.items():
            assert_contains(new[key], value)
    elif isinstance(old, list):
        for pair in zip(new, old, strict=True):
            assert_contains(*pair)
    else:
        assert new == old


def test_tunnel_keys_continue_after_the_stored_positions(host, make_host):
    """The last keys belong to deleted rows, so only the stored positions prevent their reuse."""
    rows = rows_of(host, host.folder / "ovn/ovnnb_db.db").values()
    (root,) = (row for row in rows if "nb_cfg" in row)
    (switch,) = (row for row in rows if row.get("name") == "web")
    upgraded = make_host(NEW)
    upgraded.must(f"""
        cp {host.folder}/ovn/ovn[ns]b_db.db $OVN_DBDIR
        ovn-ctl --no-monitor start_northd
        ovn-nbctl --wait=sb ls-add added -- lsp-add web added
    """)
    for table, row in (("Datapath_Binding", root), ("Port_Binding", switch)):
        external_ids = dict(row["external_ids"][1])
        key = upgraded.must(f"ovn-sbctl get {table} added tunnel_key")
        assert int(key) == int(external_ids["ovn-last-tunnel-key"]) + 1


@pytest.mark.parametrize(("name", "option"), [("stated.toml", ""), ("stated.json", "--json")])
def test_outside_file_states_the_same_facts(host, name, option):
    (host.home / "facts.toml").write_text('[[machine]]\naddress = "203.0.113.77"\nnetwork = "physnet1"\n')
    command = "pyovn outside --all --nb=nb.db --sb=sb.db"
    host.must(f"{command} --outside=facts.toml {option} >{name}")
    old, new = with_both(host, f"{command} --outside={name} --json")
    assert "203.0.113.77" in old
    assert_contains(json.loads(new), json.loads(old))


def test_check_file_keeps_the_result_of_each_line(host):
    examples = re.findall(r"^ +((?:must|never) +[a-z].*\n)", host.must("pyovn check --help"), re.MULTILINE)
    assert examples
    (host.home / "examples.txt").write_text("".join(examples))
    results = []
    for output in with_both(host, "cat policy.txt examples.txt | pyovn check --json --nb=nb.db --sb=sb.db - || true"):
        results.append([(each["line"], each["result"]) for each in json.loads(output)["results"]])
    assert len(results[0]) == 2 + len(examples)
    assert results[1] == results[0]


@pytest.mark.parametrize("language", ["toml", "yaml"])
def test_saved_topology_builds_the_same_network(host, language):
    example = next(block["code"] for block in old_blocks([language], ["docs/reference"]) if "hosts" in block["code"])
    (host.home / f"example.{language}").write_text(example)
    saved = [f"saved.{language}", f"{language}.lab"]
    host.must(f"pyovn lab example.{language} " + " ".join(f"-c 'save {name}'" for name in saved))

    for name in saved:
        script = f"""
            rm -f again.toml
            pyovn lab {name} -c 'save again.toml' -c 'why vm1 vm2' >&2
            cat again.toml
        """
        old, new = with_both(host, script)
        assert "vm2" in old
        assert_contains(tomllib.loads(new), tomllib.loads(old))


LAB_WITH_LEASES = """
hosts = 2
[switch.web]
subnet = ["10.0.1.0/24", "fd00:1::/64"]
dhcp = true
vms = ["vm1", "vm2"]
[router.r1]
switches = ["web"]
"""


@pytest.mark.parametrize("node", ["node1", "node2"])
@pytest.mark.parametrize("daemon", ["", "ovs-vswitchd", "ovn-controller"])
def test_lab_saved_during_a_fault_has_the_same_addresses_and_routes_after_the_repair(host, node, daemon):
    (host.home / "leases.toml").write_text(LAB_WITH_LEASES)
    host.must(f"rm -f fault.lab; pyovn lab leases.toml -c 'stop {node} {daemon}' -c 'save fault.lab'")

    questions = [
        f"{vm} {command}" for vm in ("vm1", "vm2") for command in ("ip -br address", "ip route", "ip -6 route")
    ]
    lines = [f"start {node} {daemon}", "wait 10", "vm1 ping -c 1 vm2 >/dev/null", *questions]
    old, new = with_both(host, "pyovn lab fault.lab " + " ".join(f"-c '{line}'" for line in lines))
    assert "10.0.1.3/24" in old
    assert new == old
