"""`pyovn why --history` on database files, and on the small network in the lab."""

from __future__ import annotations

import gzip
import json
import os
import random
import re
import shlex
from dataclasses import replace
from io import StringIO
from itertools import permutations, product
from uuid import UUID

import pytest

from pyovn.cli import nbctl
from pyovn.cli.copies import ReadOnlyClient
from pyovn.diagnostics.tools.history import search
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.row import schema_of, tables_for
from pyovn.ovsdb.storage.cluster_file import without_ephemeral
from pyovn.ovsdb.storage.database_file import create_file, open_file
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC
from pyovn.ovsdb.storage.log import decode, encode
from pyovn.programs.this_host import ThisHost
from pyovn.runtime.io.storage import disk_world
from pyovn.schemas import nb
from tests.commands.running import run_with
from tests.diagnostics.reach.clouds import plan_cloud
from tests.diagnostics.why.small_network import BASE, type_in

DROP = "acl-add db to-lport 1000 'outport == \"vm2\" && ip' drop"
NO_ROUTER = "set Logical_Router r1 enabled=false"


class Northbound(ReadOnlyClient):
    """A database file that commands of ovn-nbctl write to."""

    def __init__(self, path, *commands):
        dice = random.Random(path.name)
        self.path = path
        world = replace(disk_world(tables_for), new_uuid=lambda: str(UUID(int=dice.getrandbits(128))))
        create_file(world, str(path), schema_of(nb))
        self.file = open_file(world, str(path))
        super().__init__(self.file.database, str(path))
        self.run("init", *commands)

    def call(self, method, params, /):
        return transact_json(self.file.database, params[1:]) if method == "transact" else super().call(method, params)

    def run(self, *commands):
        for command in commands:
            output = StringIO()
            assert nbctl.run(shlex.split(command), {}, out=output, err=output, connect=lambda target: self) == 0, (
                output.getvalue()
            )

    def commit(self, command):
        """Run a command; returns the id that `pyovn undo` gives to its transaction."""
        self.run(command)
        return json.loads(self.undo("pyovn undo --json")[0])[-1]["name"]

    def undo(self, command):
        output = StringIO()
        words = [f"--file={self.path}", *shlex.split(command)[2:]]
        status = run_with("undo", words, {}, out=output, err=output, connect=lambda target: self, host=ThisHost())
        assert status == 0, output.getvalue()
        return output.getvalue().splitlines()

    def why(self, question):
        return why(f"--nb={self.path} {question}")

    def history(self, question="vm1 vm2"):
        return json.loads(self.why(f"--history --json --no-preview {question}")[1])["history"]

    def backup(self):
        self.file.compact("compacted")
        backup = self.path.with_name("backup")
        backup.write_bytes(self.path.read_bytes())
        return backup


def why(line):
    output = StringIO()
    return run_with(
        "why", shlex.split(line), {}, out=output, err=output, connect=None, host=ThisHost()
    ), output.getvalue()


def names(history):
    return [cause["name"] for cause in history["causes"]]


def rows(history):
    """The changes that matter, without the uuids that stand for rows that have no name."""
    return [re.sub(r" [0-9a-f]{8}\b", "", line) for cause in history["causes"] for line in cause["changes"]]


@pytest.fixture
def db(tmp_path):
    made = Northbound(tmp_path / "nb.db", " -- ".join(BASE.strip().splitlines()))
    yield made
    made.file.close()


def harmless(dice, number):
    """A command that leaves the traffic of vm1 as it is. Some change rows on its path."""
    switch = dice.choice(("web", "db"))
    name = f"x{number}"
    address = f"02:00:00:01:{number >> 8:02x}:{number & 255:02x} 10.9.{number >> 8}.{number & 255}"
    return dice.choice(
        (
            f"ls-add r-{name} -- lsp-add r-{name} {name}",
            f"lsp-add spare {name} -- lsp-set-addresses {name} '{address}'",
            f"lsp-add web {name} -- lsp-set-addresses {name} '{address}'",
            f"acl-add web to-lport {2000 + number} 'udp.dst == {number + 1}' drop",
            f"lr-route-add r1 192.168.{number >> 8}.{number & 255}/32 172.16.0.254",
            f"set Logical_Switch_Port vm1 external_ids:{name}={switch}",
            f"create Address_Set name={name} addresses=10.8.0.1",
        )
    )


BREAKS = (
    (
        DROP,
        "vm1 vm2",
        [
            (
                '+ ACL  priority=1000 direction=to-lport match="outport == \\"vm2\\" '
                '&& ip" action=drop, in Logical_Switch db'
            )
        ],
    ),
    (NO_ROUTER, "vm1 vm2 tcp/80", ["~ Logical_Router r1  enabled=false (was [])"]),
    (
        "lsp-del vm2",
        "vm1 vm2",
        ['- Logical_Switch_Port vm2  addresses=["02:00:00:00:02:02 10.0.2.2"], in Logical_Switch db'],
    ),
    (
        "lsp-del vm2",
        "vm1 10.0.2.2",
        ['- Logical_Switch_Port vm2  addresses=["02:00:00:00:02:02 10.0.2.2"], in Logical_Switch db'],
    ),
    (
        "lr-route-del r1 0.0.0.0/0",
        "vm1 internet",
        ['- Logical_Router_Static_Route  ip_prefix="0.0.0.0/0" nexthop="172.16.0.254", in Logical_Router r1'],
    ),
    (
        "lsp-set-options db-r1 router-port=r1-bd",
        "vm1 vm2",
        [
            (
                "~ Logical_Switch_Port db-r1  options-={router-port=r1-db} options+={router-port=r1-bd}, in "
                "Logical_Switch db"
            )
        ],
    ),
    (
        "lsp-set-port-security vm1 '02:00:00:00:01:02 10.0.1.9'",
        "vm1 internet udp/53",
        ['~ Logical_Switch_Port vm1  port_security+=["02:00:00:00:01:02 10.0.1.9"], in Logical_Switch web'],
    ),
    (
        "pg-add shut vm2 vm3 -- acl-add shut to-lport 5 'outport == @shut' drop",
        "vm1 vm2",
        [
            "+ Port_Group shut",
            '+ ACL  priority=5 direction=to-lport match="outport == @shut" action=drop, in Port_Group shut',
            "~ Port_Group shut  ports+=Logical_Switch_Port vm2",
        ],
    ),
)


def seeds(count):
    """The first seed is a short test. PYOVN_SEEDS=FIRST:END chooses others."""
    first, _, end = os.environ.get("PYOVN_SEEDS", str(count)).rpartition(":")
    return [pytest.param(seed, marks=[pytest.mark.long] * bool(seed)) for seed in range(int(first or 0), int(end))]


@pytest.mark.parametrize("seed", seeds(2 * len(BREAKS)))
def test_one_breaking_change_is_found_among_harmless_ones_and_the_undo_restores_the_traffic(db, seed):
    dice = random.Random(seed)
    command, question, expected = BREAKS[seed % len(BREAKS)]
    others = [harmless(dice, number) for number in range(12 if seed < len(BREAKS) else 150)]
    place = dice.randrange(len(others) - 3)
    together = [*others[place : place + 3], command]
    dice.shuffle(together)
    db.run("ls-add spare", *others[:place])
    name = db.commit(" -- ".join(together))
    db.run(*others[place + 3 :])
    history = db.history(question)
    assert (history["result"], names(history), sorted(rows(history))) == ("found", [name], sorted(expected))
    assert history["is_latest"] == (not any("not tested" in note for note in history["notes"]))
    assert db.why(f"--no-preview {question}")[0] != 0
    db.undo(*history["remedy"])
    assert db.why(question)[0] == 0


def mistakes(dice, database):
    """Commands that each remove one value from a column, in random order."""
    found = []
    for table, data in database.tables.items():
        for row, column in product(data.rows.values(), data.schema.columns.values()):
            value = getattr(row, column.name)
            if value and column.type.min == 0 and column.name != "external_ids":
                member = dice.choice(list(value)) if isinstance(value, tuple | dict) else value
                text = member if column.type.key.kind == "uuid" else json.dumps(member)
                found.append(shlex.join(["remove", table, row.uuid, column.name, text]))
    return dice.sample(found, len(found))


@pytest.mark.long
@pytest.mark.parametrize("seed", seeds(4))
def test_generated_mistake_in_a_random_cloud_is_found(tmp_path, seed):
    dice = random.Random(seed)
    cloud = plan_cloud(seed)
    db = Northbound(tmp_path / "nb.db", " -- ".join(cloud.commands))
    ends = [(one.name, other.name) for one, other in permutations(cloud.machines, 2) if one.switch != other.switch]
    questions = [f"{one} {other} tcp/80" for one, other in dice.sample(ends, len(ends))]
    questions += (f"{machine.name} internet tcp/80" for machine in cloud.machines)
    question = next(each for each in questions[-len(cloud.machines) - 4 :] if db.why(f"--no-preview {each}")[0] == 0)
    for command in mistakes(dice, db.file.database):
        name = db.commit(f"ls-add s{dice.getrandbits(64)} -- {command}")
        if db.why(f"--no-preview {question}")[0]:
            break
        db.undo("pyovn undo last")
    db.run(*(f"ls-add later{number}" for number in range(5)))
    history = db.history(question)
    # A deleted port also leaves its port groups, which may matter too.
    _, table, _, column, _ = shlex.split(command)
    changes = [line for line in rows(history) if table == "Port_Group" or not line.startswith("~ Port_Group")]
    assert (names(history), len(changes)) == ([name], 1), (command, history)
    assert table in changes[0] and (column in changes[0] or changes[0].startswith("- "))
    assert bool(history["remedy"]) != bool(history["owner"])
    db.undo(history["remedy"][0] if history["remedy"] else f"pyovn undo {name}")
    assert db.why(question)[0] == 0
    db.file.close()


def test_text_has_the_transaction_its_rows_and_the_tested_undo(db):
    name = db.commit(f"{NO_ROUTER} -- ls-add other")
    status, text = db.why("--history vm1 vm2")
    when = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d"
    assert status == 1
    assert re.fullmatch(
        rf"no: .*\n\n  cause:   {name}  {when}  .*{NO_ROUTER} -- ls-add other\n"
        r"  rows:    ~ Logical_Router r1  enabled=false \(was \[\]\)\n"
        r"  before:  yes: the configuration lets vm1 reach vm2\n"
        rf"  fix:     pyovn undo --file={db.path} {name}\n  guess:   .* the other changes are not needed\n"
        r"  effect:  the traffic passes .* also reverts 1 other change.*\n"
        rf"  opens:   (.*\n)+  log:     {db.path} has 2 transactions since {when}; tested 2 states\n",
        text,
    ), text


def test_latest_of_several_breaks_is_named(db):
    db.run(DROP, "acl-del db")
    name = db.commit(NO_ROUTER)
    db.run("ls-add other")
    history = db.history()
    assert (names(history), history["is_latest"]) == ([name], True)


@pytest.mark.long
def test_later_break_that_hides_behind_the_first_is_named_too(db):
    both = [db.commit(DROP), db.commit(NO_ROUTER)]
    history = db.history()
    assert names(history) == both
    db.undo(*history["remedy"])
    assert db.why("vm1 vm2")[0] == 0


@pytest.mark.long
def test_first_break_that_was_repaired_since_does_not_prevent_the_fix(db):
    both = [db.commit(DROP), db.commit(NO_ROUTER)]
    db.run("acl-del db")
    history = db.history()
    assert names(history) == both
    db.undo(*history["remedy"])
    assert db.why("vm1 vm2")[0] == 0


@pytest.mark.long
def test_short_period_that_the_sample_misses_is_found_by_the_rows_that_matter(db, monkeypatch):
    monkeypatch.setattr(search, "ALL_STATES", 0)
    monkeypatch.setattr(search, "MAX_SUSPECTS", 0)
    monkeypatch.setattr(search, "EVEN_STEPS", 1)
    db.run(*(f"ls-add a{number}" for number in range(6)), DROP, "ls-add b", "acl-del db")
    name = db.commit(NO_ROUTER)
    db.run(*(f"ls-add c{number}" for number in range(10)))
    history = db.history()
    assert (names(history), history["is_latest"]) == ([name], False)


@pytest.mark.long
def test_change_from_yes_to_unknown_is_a_break(db):
    name = db.commit("lsp-add db twin -- set Logical_Switch_Port twin 'addresses=\"02:00:00:00:02:09 10.0.2.2\"'")
    status, text = db.why("--history --no-preview vm1 vm2")
    assert (status, text.split(":")[0], name in text) == (2, "unknown", True)


@pytest.mark.long
def test_loss_of_one_address_family_is_a_break(db):
    db.run(
        "lsp-set-addresses vm1 '02:00:00:00:01:02 10.0.1.2 fd00::2' "
        "-- lsp-set-addresses vm3 '02:00:00:00:01:03 10.0.1.3 fd00::3'"
    )
    name = db.commit("acl-add web to-lport 5 ip4 drop")
    assert names(db.history("vm1 vm3")) == [name]
    later = db.commit("acl-add web to-lport 6 ip6 drop")
    history = db.history("vm1 vm3")
    assert (names(history), history["effect"].split(";")[0]) == (
        [later],
        "in a test copy, vm1 reaches vm3, by IPv6 only",
    )


@pytest.mark.long
def test_replaced_equal_rule_does_not_count_as_the_cause(db):
    allow = "acl-add db to-lport 1001 icmp allow-related"
    db.run(f"{allow} -- {DROP}")
    db.run(f"acl-del db to-lport 1001 icmp -- {allow.replace('1001', '1002')} -- {NO_ROUTER}")
    assert rows(db.history()) == ["~ Logical_Router r1  enabled=false (was [])"]


def test_traffic_that_passes_or_has_not_found_has_no_cause(db):
    assert db.history()["result"] == "passes"
    db.run("lsp-add db late -- lsp-set-addresses late '02:00:00:00:02:07 10.0.2.7' -- lsp-set-enabled late disabled")
    history = db.history("vm1 late")
    assert (history["result"], history["causes"]) == ("not found", [])
    assert history["notes"] == [
        "the answer is no better in any state of the log; to look further back, name a backup by --backup=FILE"
    ]


@pytest.mark.parametrize(
    "question", ["vm1 vm9", "web db", "vm1 vm2 tcp/1-9", "--backup=/nonexistent vm1 vm2", "--history=other vm1 vm2"]
)
def test_invalid_question_gets_one_line(db, question):
    status, text = db.why(question if "--history" in question else f"--history {question}")
    assert (status, text.count("\n"), text[:11]) == (2, 1, "pyovn why: ")


def test_rows_of_a_cloud_get_advice_instead_of_an_undo(db):
    db.run("set Logical_Router r1 external_ids:vendor=kube-ovn", "lr-route-del r1 0.0.0.0/0")
    history = db.history("vm1 internet")
    assert (history["owner"], history["remedy"]) == (["Kube-OVN"], [])
    assert history["advice"][0].startswith("correct this in Kube-OVN")


@pytest.mark.long
def test_undo_that_conflicts_or_closes_other_traffic_is_not_offered(db):
    db.run(f"{DROP} -- lsp-add web vm4 -- lsp-set-addresses vm4 '02:00:00:00:01:04 10.0.1.4'")
    history = json.loads(db.why("--history --json vm1 vm2")[1])["history"]
    assert not history["remedy"] and any("vm4" in line for line in history["closes"])
    db.run("lsp-set-port-security vm4 02:00:00:00:01:04")
    history = db.history()
    assert (
        not history["remedy"] and "port_security of Logical_Switch_Port vm4 has changed since" in history["advice"][0]
    )


def test_file_without_transactions_is_said_to_have_no_history(db):
    db.run(NO_ROUTER)
    db.file.compact("compacted")
    _, output = db.why("--history vm1 vm2")
    assert f"{db.path} has no history" in output and "0 transactions" not in output


def test_backup_is_compared_if_the_log_was_compacted(db):
    backup = db.backup()
    dice = random.Random(0)
    db.run("ls-add spare", *(harmless(dice, number) for number in range(8)), NO_ROUTER)
    db.file.compact("compacted")
    assert db.history()["result"] == "not found"
    history = db.history(f"--backup={backup} vm1 vm2")
    assert (names(history), rows(history), history["remedy"]) == (
        [""],
        ["~ Logical_Router r1  enabled=false (was [])"],
        [],
    )


@pytest.mark.long
def test_backup_with_other_uuids_is_reduced_to_two_independent_breaks(db, tmp_path):
    other = Northbound(tmp_path / "other.db", " -- ".join(BASE.strip().splitlines()))
    other.file.close()
    db.run(NO_ROUTER)
    db.file.compact("compacted")
    name = db.commit(DROP)
    history = db.history(f"--backup={other.path} vm1 vm2")
    assert (names(history), rows(history)) == (["", name], [*BREAKS[1][2], *BREAKS[0][2]])


def clustered(standalone, *, converted_at=0):
    """The records of a standalone file as a Raft log, perhaps with a schema conversion before one of them."""
    schema, first, *later = decode(standalone, "").records
    header = {
        "server_id": "s",
        "name": nb.SCHEMA,
        "prev_term": 1,
        "prev_index": 1,
        "prev_data": [without_ephemeral(schema), first],
    }
    entries = [[None, record] for record in later]
    if converted_at:
        entries.insert(converted_at, [schema | {"version": "7.0.0"}, None])
    records = [header]
    for index, data in enumerate(entries, 2):
        records += [{"term": 1, "index": index, "data": data}, {"commit_index": index}]
    return b"".join(encode(record, CLUSTER_MAGIC) for record in records)


@pytest.mark.long
@pytest.mark.parametrize(
    ("form", "is_torn"),
    [
        (gzip.compress, False),
        (clustered, False),
        (lambda data: clustered(data, converted_at=1), False),
        (lambda data: gzip.compress(clustered(data)), False),
        (lambda data: data[:-9], True),
        (lambda data: clustered(data)[:-9], True),
    ],
)
def test_clustered_gzipped_converted_and_torn_files(db, tmp_path, form, is_torn):
    name = db.commit(NO_ROUTER)
    db.run("ls-add last")
    (tmp_path / "copy").write_bytes(form(db.path.read_bytes()))
    history = json.loads(why(f"--nb={tmp_path}/copy --history --json --no-preview vm1 vm2")[1])["history"]
    assert names(history) == [name]
    assert any("may be missing" in note for note in history["notes"]) == is_torn


def test_progress_is_shown_only_on_a_terminal_and_erased(db, capsys, monkeypatch):
    db.history()
    assert not capsys.readouterr().err
    monkeypatch.setattr("sys.stderr.isatty", lambda: True)
    db.history()
    shown = capsys.readouterr().err
    assert "searching 1 transaction: test 1" in shown and shown.endswith("\r\x1b[K")


def in_lab(net, host="node1", options=""):
    return json.loads(net.sh(host, f"pyovn why --history --json {options}").out)["history"]


@pytest.mark.long
def test_log_of_the_local_server_is_found_and_packets_pass_after_the_undo(net):
    type_in(net, f"{DROP}\nls-add other")
    ping = "ip netns exec vm1 ping -c 1 -W 1 10.0.2.2"
    assert net.sh("node1", ping).status
    (command,) = in_lab(net, options="vm1 vm2")["remedy"]
    type_in(net, f"node1# {command}")
    net.must("node1", ping)


@pytest.mark.long
def test_change_that_fails_only_with_these_hosts_is_found(net):
    type_in(net, "lsp-set-options outside-physical network_name=physnet2")
    history = in_lab(net, options="vm1 internet")
    assert [line.split()[2] for line in rows(history)] == ["outside-physical"] and history["remedy"]


@pytest.mark.long
def test_earlier_states_have_the_present_holder_of_a_virtual_port(net):
    virtual = "lsp-add db vip -- lsp-set-addresses vip '02:00:00:00:02:09 10.0.2.9' -- lsp-set-type vip virtual"
    rules = (
        """acl-add db to-lport 1 'outport == "vip"' drop """
        """-- lsp-set-options vip virtual-ip=10.0.2.9 virtual-parents=vm2"""
    )
    type_in(net, f"{virtual} -- {rules}\nnode2# ip netns exec vm2 ip addr add 10.0.2.9/24 dev vm2")
    net.must("node1", "ip netns exec vm1 ping -c 2 -W 1 10.0.2.9")
    type_in(net, NO_ROUTER)
    history = in_lab(net, options="--no-preview vm1 10.0.2.9")
    assert history["before"].startswith("yes") and "enabled" in rows(history)[0], history


@pytest.mark.long
def test_fault_of_a_host_is_not_blamed_on_a_transaction(net):
    type_in(net, "ls-add other\nnode1# ovs-vsctl set Interface vm1 external_ids:iface-id=vm-1")
    history = in_lab(net, options="vm1 vm2")
    assert (history["result"], history["causes"]) == ("depends on hosts", [])


@pytest.mark.long
def test_earlier_unknown_that_only_hides_the_fault_of_a_host_is_not_a_better_state(net):
    dhcp = (
        "cidr=10.0.1.0/24 options='lease_time=3600 router=10.0.1.9 server_id=10.0.1.1 server_mac=\"02:00:00:00:01:01\"'"
    )
    type_in(net, f"--id=@wrong create DHCP_Options {dhcp} -- set Logical_Switch_Port vm1 dhcpv4_options=@wrong")
    assert net.sh("node1", "pyovn why vm1 vm2").out.startswith("unknown")
    type_in(net, "lsp-set-dhcpv4-options vm1\nnode2# ovs-vsctl remove Interface vm2 external_ids iface-id")
    history = in_lab(net, options="vm1 vm2")
    assert (history["result"], history["causes"]) == ("depends on hosts", [])


@pytest.mark.long
@pytest.mark.parametrize("option", ["requested-chassis=node7", "requested-chassis=node1", "iface-id-ver=new"])
def test_change_that_unbinds_a_port_is_found_if_its_host_reports_the_interface(net, option):
    type_in(net, f"lsp-set-options vm2 {option}\nls-add other")
    history = in_lab(net, options="--no-preview vm1 vm2")
    assert (
        rows(history) == [f"~ Logical_Switch_Port vm2  options+={{{option}}}, in Logical_Switch db"]
        and history["remedy"]
    )


@pytest.mark.long
def test_change_that_unbinds_a_port_is_the_first_suspect_if_no_host_reports_the_interface(net):
    type_in(
        net,
        "lsp-set-options vm2 requested-chassis=node7\nls-add other\n"
        "node2# ovs-vsctl remove Interface vm2 external_ids iface-id",
    )
    history = in_lab(net, options="vm1 vm2")
    assert history["result"] == "depends on hosts"
    assert history["suspects"][0]["changes"] == [
        "~ Logical_Switch_Port vm2  options+={requested-chassis=node7}, in Logical_Switch db"
    ]


@pytest.mark.long
def test_move_of_a_gateway_router_to_an_absent_host_is_found(net):
    type_in(net, "lrp-del-gateway-chassis r1-outside node1 -- set Logical_Router r1 options:chassis=node1")
    type_in(net, "set Logical_Router r1 options:chassis=node7")
    assert "node7" in in_lab(net, options="--no-preview vm1 internet")["causes"][0]["comment"]


@pytest.mark.long
def test_host_without_the_file_is_told_where_to_get_it(net):
    net.must("node1", "ovn-nbctl set-connection ptcp:6641")
    outcome = net.sh("node2", "pyovn why --history --nb=tcp:192.168.0.1:6641 vm1 vm2")
    assert outcome.status == 2 and "copy that file from there and name it by --history=FILE" in outcome.err


@pytest.mark.long
def test_earlier_states_are_compared_with_the_mac_address_of_a_local_interface(net):
    net.must("node1", "ovs-vsctl set Interface vm1 'external_ids:attached-mac=\"02:00:00:00:01:02\"'")
    type_in(net, "lsp-set-addresses vm1 '02:00:00:00:01:42 10.0.1.2'")
    assert "01:42" in in_lab(net, options="--no-preview vm1 vm2")["causes"][0]["comment"]


@pytest.mark.long
def test_new_name_that_no_interface_has_is_found_unless_a_host_has_bound_it_since(net):
    type_in(net, "set Logical_Switch_Port vm2 name=other")
    assert "name=other" in in_lab(net, options="--no-preview vm1 10.0.2.2")["causes"][0]["comment"]
    for name in ("other", "mistyped"):
        type_in(net, f"node2# ovs-vsctl set Interface vm2 external_ids:iface-id={name}")
        net.wait(1)
    assert in_lab(net, options="--no-preview vm1 10.0.2.2")["result"] == "depends on hosts"
