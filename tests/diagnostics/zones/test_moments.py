"""Databases that were copied at different moments. An answer is true for the newest committed northbound state, or
unknown.

`PYOVN_SEEDS=50 pytest tests/diagnostics/zones/test_moments.py -k busy` tries more clusters.
"""

import json
import os
import re
import tarfile
from functools import cache
from pathlib import Path
from random import Random

import pytest

from pyovn.command_io.database_copy import database_from, read_database
from pyovn.diagnostics.engine.comparison.differences import all_differences
from pyovn.diagnostics.engine.explain.answer import answer
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.network.provenance import Copy, Provenance
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.ovsdb.client.local import Local
from pyovn.schemas import nb, sb
from tests.diagnostics.zones.cluster import Cloud, store
from tests.diagnostics.zones.nodes import node_files, run, write
from tests.northd import differential

TESTS = Path(__file__).parents[2]
FILES = Provenance(Copy("nb.db"), Copy("sb.db"))
YES, NO, UNKNOWN = range(3)
DROP = "acl-add s to-lport 1000 'outport == \"b\" && tcp.dst == 22' drop"
NAMED_DROP = f"--name=x {DROP}"
GROUP = "pg-add g a -- acl-add g to-lport 1000 'outport == @g && tcp' drop"
SET = "create Address_Set name=bad addresses=10.9.9.9 -- acl-add s to-lport 1000 'ip4.src == $bad' drop"
GROUP_SET = "pg-add bad d -- acl-add s to-lport 1000 'ip4.src == $bad_ip4' drop"
VIP = "lb-add web 10.9.0.1:22 10.0.0.2:22 -- ls-lb-add s web"
WAY_OUT = "lr-route-add r 0.0.0.0/0 203.0.113.254 -- lr-nat-add r snat 203.0.113.1 10.0.0.0/16"
NEW_SNAT = "--id=@n create NAT type=snat external_ip=203.0.113.1 logical_ip=10.0.0.0/16"
LIMITED_SNAT = (
    f"lr-nat-del r -- --id=@s create Address_Set name=some addresses=10.9.9.9 -- {NEW_SNAT} {{}}=@s "
    "-- add Logical_Router r nat @n"
)

CHANGES = {
    "ACL added": ("", DROP, "a b", "ACL"),
    "ACL deleted": (DROP, "acl-del s", "a b", "ACL"),
    "ACL's match": (NAMED_DROP, "set ACL x match='\"tcp.dst == 23\"'", "a b", "ACL"),
    "ACL's action": (NAMED_DROP, "set ACL x action=allow", "a b", "ACL"),
    "ACL's priority": (f"{NAMED_DROP} -- acl-add s to-lport 500 ip allow", "set ACL x priority=100", "a b", "ACL"),
    "first stateful ACL": (
        (
            "acl-add s from-lport 1 'inport == \"b\" && ip' drop "
            "-- --name=x acl-add s from-lport 2 'inport == \"a\"' allow"
        ),
        "set ACL x action=allow-related",
        "a b",
        "ACL",
    ),
    "member of a port group": (GROUP, "pg-set-ports g a b", "a b", "Port_Group g"),
    "member of a port group's address set": (GROUP_SET, "pg-set-ports bad c", "c b", "Port_Group bad"),
    "member of an address set": (SET, "add Address_Set bad addresses 10.0.0.1", "a b", "Address_Set bad"),
    "default_acl_drop": (
        "acl-add s to-lport 1 udp allow",
        "set NB_Global . options:default_acl_drop=true",
        "a b",
        "default_acl_drop",
    ),
    "port disabled": ("", "lsp-set-enabled b disabled", "a b", "Logical_Switch_Port b"),
    "port deleted": ("", "lsp-del b", "a 10.0.0.2", "Logical_Switch_Port b"),
    "port's address": ("", "lsp-set-addresses c '00:00:00:00:01:01 10.7.0.1'", "a c", "Logical_Switch_Port c"),
    "port security": ("", "lsp-set-port-security a 00:00:00:00:00:99", "a b", "Logical_Switch_Port a"),
    "router disabled": ("", "set Logical_Router r enabled=false", "a c", r"router r|Router_Port r-"),
    "router port disabled": ("", "lrp-set-enabled r-t disabled", "a c", "Logical_Router_Port r-t"),
    "router port's network": ("", "set Logical_Router_Port r-s networks=10.5.0.1/24", "a c", "Logical_Router_Port r-s"),
    "route": ("", "lr-route-add r 10.0.1.1 discard", "a c", "Logical_Router_Static_Route"),
    "policy": ("", "lr-policy-add r 10 'tcp.dst == 22' drop", "a c", "Logical_Router_Policy"),
    "floating IP": (WAY_OUT, "lr-nat-add r dnat_and_snat 203.0.113.5 10.0.0.1", "internet 203.0.113.5", "NAT"),
    "floating IP of a VM": (WAY_OUT, "lr-nat-add r dnat_and_snat 203.0.113.5 10.0.0.1", "internet a", "NAT"),
    "NAT rule's match": (
        WAY_OUT,
        f"lr-nat-del r -- {NEW_SNAT} match=udp -- add Logical_Router r nat @n",
        "a internet",
        "NAT",
    ),
    "NAT rule's allowed addresses": (WAY_OUT, LIMITED_SNAT.format("allowed_ext_ips"), "a internet", "NAT"),
    "NAT rule's exempted addresses": (WAY_OUT, LIMITED_SNAT.format("exempted_ext_ips"), "a internet", "NAT"),
    "member of a NAT rule's address set": (
        f"{WAY_OUT} -- {LIMITED_SNAT.format('exempted_ext_ips')}",
        "add Address_Set some addresses 0.0.0.0/1 128.0.0.0/1",
        "a internet",
        "Address_Set some",
    ),
    "load balancer": ("", VIP, "a 10.9.0.1", "Load_Balancer"),
    "backend": (VIP, 'set Load_Balancer web \'vips:"10.9.0.1:22"="10.0.0.77:22"\'', "a 10.9.0.1", "Load_Balancer"),
}
"""For each kind of change: the commands before it, its own, the ends of a question that it concerns, and the row that
it names.
"""


def two_moments(before, change):
    """Both files before a change, and both after it."""
    cloud = Cloud(*filter(None, [before]))
    old = cloud.file(nb), cloud.file(sb)
    cloud.change(change)
    return old, (cloud.file(nb), cloud.file(sb))


def asked(northbound, southbound, ends, traffic="tcp/22"):
    fetches = fetch_in(database_from(nb, northbound, "nb")), fetch_in(database_from(sb, southbound, "sb"))
    return answer(*fetches, *ends.split(), traffic, provenance=FILES)


@pytest.mark.parametrize("kind", CHANGES)
def test_change_between_the_copies_makes_the_answer_unknown(kind):
    before, change, ends, named = CHANGES[kind]
    old, new = two_moments(before, change)
    for northbound, southbound in ((new[0], old[1]), (old[0], new[1])):
        found = asked(northbound, southbound, ends)
        reasons = [text for text in (found.sentence, *found.notes) if "do not show the same moment" in text]
        assert not found.certain
        assert any(re.search(named, reason) for reason in reasons), found
    for files in (old, new):
        assert "same moment" not in str(asked(*files, ends))


@pytest.mark.parametrize(("ends", "traffic"), [("a b", "tcp/80"), ("c d", "tcp/22"), ("b a", "tcp/22")])
def test_change_that_the_packets_do_not_meet_leaves_the_answer(ends, traffic):
    old, new = two_moments("", f"{DROP} -- lsp-add s new -- lsp-set-addresses new '00:00:00:00:00:07 10.0.0.7'")
    found = asked(new[0], old[1], ends, traffic)
    assert (found.reached, found.certain) == (True, True)


BEHIND_A_TRANSIT_SWITCH = (
    "lsp-del t-r -- lrp-del r-t -- ls-add join -- lr-add far -- lr-route-add r 10.0.1.0/24 10.5.0.2 -- lr-route-add "
    "far 0.0.0.0/0 10.5.0.1 -- lrp-add far far-t 00:00:00:00:01:fe 10.0.1.254/24 -- lsp-add-router-port t t-far far-t"
    " -- lrp-add r r-join 00:00:00:00:05:01 10.5.0.1/24 -- lrp-add far far-join 00:00:00:00:05:02 10.5.0.2/24 "
    "-- lsp-add-router-port join join-r r-join"
)
FLOATING_IP = f"{WAY_OUT} -- lr-nat-add r dnat_and_snat 203.0.113.5 10.0.1.1"
LINKS = {
    "router port": ("lsp-del t-r", "lsp-add-router-port t t-r r-t", "a c", "t-r"),
    "peer": ("lsp-set-options t-r router-port=nothing", "lsp-set-options t-r router-port=r-t", "a c", "t-r"),
    "transit switch": (BEHIND_A_TRANSIT_SWITCH, "lsp-add-router-port join join-far far-join", "a c", "join-far"),
    "backend": (
        "lsp-del t-r -- lb-add web 10.9.0.1:22 10.0.1.1:22 -- ls-lb-add s web",
        "lsp-add-router-port t t-r r-t",
        "a 10.9.0.1",
        "t-r",
    ),
    "way in": (
        f"{FLOATING_IP} -- lsp-del uplink",
        "lsp-add-localnet-port public uplink physnet",
        "internet c",
        "uplink",
    ),
    "way out": (
        f"{WAY_OUT} -- lsp-del public-r",
        "lsp-add-router-port public public-r r-public",
        "c internet",
        "public-r",
    ),
}
"""Like `CHANGES`, for ports that the packets do not get to without the change."""


@pytest.mark.parametrize("kind", LINKS)
def test_link_that_the_southbound_file_lacks_makes_the_answer_unknown(kind, tmp_path, capsys):
    before, change, ends, port = LINKS[kind]
    old, new = two_moments(before, change)
    store(
        tmp_path,
        {
            "nb.db": new[0],
            "sb.db": old[1],
            "must": f"must {ends} tcp/22".encode(),
            "never": f"never {ends} tcp/22".encode(),
        },
    )
    files = f"--nb={tmp_path}/nb.db --sb={tmp_path}/sb.db"
    for command in (f"why {ends} tcp/22", f"check {tmp_path}/must"):
        status, text = run(capsys, f"{command} {files}")
        assert (status, f"lacks Logical_Switch_Port {port}" in text) == (UNKNOWN, True), (command, text)
    # A sender that forges its headers gets to the VIP's address without the link.
    assert run(capsys, f"check {tmp_path}/never {files}")[0] == (NO if kind == "backend" else UNKNOWN)
    assert run(capsys, f"why a b tcp/22 {files}")[0] == YES
    assert asked(*new, ends).reached


def test_link_that_is_not_on_the_way_leaves_a_no_certain():
    old, new = two_moments(
        "lsp-del uplink -- lr-policy-add r 10 tcp drop", "lsp-add-localnet-port public uplink physnet"
    )
    found = asked(new[0], old[1], "a c")
    assert (found.reached, found.certain) == (False, True)


@pytest.mark.parametrize("backends", ["10.0.0.2:22, 10.0.1.1:22", "10.0.0.2:22,10.0.1.1"])
def test_vip_that_the_compiler_rejects_is_no_difference(backends):
    _, new = two_moments("", f'{VIP} -- set Load_Balancer web \'vips:"10.9.0.1:22"="{backends}"\'')
    assert differing(database_from(nb, new[0], "nb"), database_from(sb, new[1], "sb")) == []


def test_only_a_southbound_file_with_a_lower_nb_cfg_is_doubted():
    old, new = two_moments("", "set NB_Global . nb_cfg=1")
    assert "NB_Global has nb_cfg 1, but SB_Global has only 0" in asked(new[0], old[1], "a b").sentence
    assert asked(old[0], new[1], "a b").certain


def test_drop_without_its_row_is_not_blamed_on_the_default():
    old, new = two_moments("", DROP)
    fetches = fetch_in(database_from(nb, old[0], "nb")), fetch_in(database_from(sb, new[1], "sb"))
    found = answer(*fetches, "a", "b", "tcp/22")
    assert (found.certain, found.remedy, "default_acl_drop" in str(found)) == (False, (), False)


@cache
def stale_southbound():
    old, new = two_moments("", DROP)
    return {"ovnnb_db.db": new[0], "ovnsb_db.db": old[1]}


@pytest.mark.parametrize("sources", ["--nb={0}/ovnnb_db.db --sb={0}/ovnsb_db.db", "--nb={0}"])
@pytest.mark.parametrize(
    ("command", "status"),
    [
        ("why a b tcp/22", UNKNOWN),
        ("why --from a --to s tcp/22", UNKNOWN),
        ("check {0}/must", UNKNOWN),
        ("check {0}/never", UNKNOWN),
        ("problems --fail-on-error", 1),
    ],
)
def test_commands_name_the_row_and_the_times_of_both_files(command, status, sources, tmp_path, capsys):
    store(tmp_path, stale_southbound() | {"must": b"must a b tcp/22", "never": b"never a b tcp/22"})
    found, text = run(capsys, f"{command} {sources}".format(tmp_path))
    assert (found, "ACL to-lport 1000 of switch s" in text) == (status, True), text
    assert re.search(r"ovnnb_db.db \(last changed 2026-.*ovnsb_db.db \(last changed 2026-", text)


def test_stale_southbound_file_of_another_zone_is_noticed(tmp_path, capsys):
    write(tmp_path, 1, node_files(1))
    northbound, _ = node_files(2, northbound=["acl-add n2 to-lport 1 'tcp.dst == 22' drop"])
    write(tmp_path, 2, [northbound, node_files(2)[1]])
    assert run(capsys, f"why --nb={tmp_path} shop_pod1 shop_pod2 tcp/22")[0] == UNKNOWN


@pytest.mark.parametrize("has_southbound", [False, True])
@pytest.mark.parametrize("kind", ["ACL added", "member of an address set", "port disabled", "default_acl_drop"])
def test_answer_that_depends_on_an_entry_which_may_have_committed_is_unknown(kind, has_southbound, tmp_path, capsys):
    before, change, ends, _ = CHANGES[kind]
    cloud = Cloud(*filter(None, [before]))
    committed = len(cloud.logs[nb])
    cloud.change(change, compiles=False)
    store(tmp_path, {"nb.db": cloud.member(nb, committed=committed), "sb.db": cloud.member(sb)})
    files = f"--nb={tmp_path}/nb.db" + f" --sb={tmp_path}/sb.db" * has_southbound
    status, text = run(capsys, f"why {files} {ends} tcp/22")
    assert (status, "add the file of another cluster member" in text) == (UNKNOWN, True), text
    if kind != "default_acl_drop":
        assert run(capsys, f"why {files} c d tcp/22")[0] == YES


def test_entry_that_another_member_knows_to_be_committed_counts(tmp_path, capsys):
    cloud = Cloud(DROP)
    committed = len(cloud.logs[nb])
    cloud.change("ls-add other")
    store(tmp_path, {"1_nbdb": cloud.member(nb, committed=1), "2_nbdb": cloud.member(nb, committed)})
    assert run(capsys, f"why --nb={tmp_path} --no-preview a b tcp/22")[0] == NO


def differing(northbound, southbound):
    network = ReadNetwork(fetch_in(northbound), fetch_in(southbound), provenance=FILES)
    return [each.sentence for each in all_differences(network)]


@pytest.mark.parametrize("is_skipped", [False, True])
def test_router_port_with_a_malformed_network_may_be_skipped(is_skipped):
    """Upstream's ovn-northd skips such a port."""
    old, new = two_moments(
        "", "lrp-add r p 00:00:00:00:09:01 10.8.0.1/24 -- set Logical_Router_Port p networks=10.8.0.1"
    )
    southbound = old[1] if is_skipped else new[1]
    assert differing(database_from(nb, new[0], "nb"), database_from(sb, southbound, "sb")) == []


RELEASES = [*TESTS.glob("*/releases/*.tar.xz"), *TESTS.glob("diagnostics/why/data/*.tar.xz")]


@pytest.mark.parametrize("archive", sorted(RELEASES), ids=lambda path: str(path.relative_to(TESTS)))
def test_databases_of_every_release_agree(archive, tmp_path):
    with tarfile.open(archive) as files:
        store(tmp_path, {name: files.extractfile(name).read() for name in ("nb.db", "sb.db")})
    assert differing(read_database(nb, f"{tmp_path}/nb.db"), read_database(sb, f"{tmp_path}/sb.db")) == []


@pytest.mark.parametrize(
    "path",
    sorted(TESTS.glob("diagnostics/clouds/**/*ovnnb_db.db.gz")),
    ids=lambda path: "/".join(path.parts[-4:]),
)
def test_databases_of_every_cloud_agree(path):
    assert differing(read_database(nb, str(path)), read_database(sb, str(path).replace("ovnnb", "ovnsb"))) == []


@pytest.mark.long
@pytest.mark.parametrize(
    "name", ["lent balancers", "virtual ports", "link-local addresses that are given", "random router 1", "random 2"]
)
def test_databases_of_unusual_networks_agree(name):
    compiled = differential.run_steps(differential.recorded(name)[0])
    assert differing(Local(compiled.nb), Local(compiled.sb)) == []


TOGGLES = [
    (DROP, "acl-del s to-lport 1000 'outport == \"b\" && tcp.dst == 22'"),
    ("pg-set-ports g a c", "pg-set-ports g a"),
    ("add Address_Set bad addresses 10.0.1.2", "remove Address_Set bad addresses 10.0.1.2"),
    ("lsp-set-enabled d disabled", "lsp-set-enabled d enabled"),
    ("lr-policy-add r 10 'ip4.src == 10.0.0.2' drop", "lr-policy-del r"),
    ("lr-route-add r 10.0.1.1 discard", "lr-route-del r 10.0.1.1"),
    ("set ACL x action=drop", "set ACL x action=allow"),
    ("ls-add other", "ls-del other"),
]
"""Changes, each with the one that reverts it."""
BUSY = (
    "pg-add g a -- acl-add g to-lport 900 'outport == @g && ip4.src == 10.0.0.2' drop",
    SET,
    "--name=x acl-add t to-lport 5 'tcp.dst == 22 && ip4.dst == 10.0.1.2' allow",
)
QUESTIONS = ("a b", "b c", "d b", "c d", "a c")


@pytest.mark.long
@pytest.mark.essential
@pytest.mark.parametrize("seed", range(int(os.environ.get("PYOVN_SEEDS", "4"))))
def test_members_of_a_busy_cluster_give_true_or_unknown_answers(seed, tmp_path, capsys):
    random = Random(seed)
    cloud = Cloud(*BUSY)
    first = {module: len(log) for module, log in cloud.logs.items()}
    applied = set()
    for toggle in random.choices(TOGGLES, k=8):
        cloud.change(toggle[toggle in applied], compiles=random.random() < 0.8)
        applied ^= {toggle}

    # Each member is copied at a moment of its own, and may not know yet that its last entry has committed.
    lengths = []
    known = []
    for number in range(random.randint(1, 3)):
        for module, name in ((nb, "ovnnb_db.db"), (sb, "ovnsb_db.db")):
            length = random.randint(first[module], len(cloud.logs[module]))
            committed = max(first[module], length - random.choice((0, 0, 1)))
            compacted_ms = cloud.now_ms + 1 if committed == length and random.random() < 0.3 else None
            store(
                tmp_path,
                {
                    f"copies/{number}/{name}": cloud.member(
                        module, length, committed=committed, compacted_ms=compacted_ms
                    )
                },
            )
            if module is nb:
                lengths.append(length)
                known.append(committed)

    # The copies cannot tell which of these states is the newest committed one, so a certain answer must hold in all.
    states = range(max(known), max(lengths) + 1)
    store(tmp_path, {f"state{length}": cloud.file(nb, length) for length in states})
    for ends in QUESTIONS:
        question = f"why --json --no-preview {ends} tcp/22"
        status, text = run(capsys, f"{question} --nb={tmp_path}/copies")
        if status == UNKNOWN:
            assert re.search("same moment|add the file of another cluster member", text), text
            continue
        for length in states:
            true_status, true_text = run(capsys, f"{question} --nb={tmp_path}/state{length}")
            assert status == true_status, (text, json.loads(true_text))
