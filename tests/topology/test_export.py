"""`pyovn export` describes any rows exactly, with keys where it can."""

import tomllib

import pytest

from pyovn.lab import load
from pyovn.schemas import nb
from pyovn.topology.rows import KEYS_OF_NORTHD
from tests.commands.running import run_pyovn
from tests.northd.networks import NETWORKS, commands
from tests.northd.random_functions import random_function_commands
from tests.northd.random_network import random_commands
from tests.northd.random_routers import random_router_commands
from tests.northd.random_switches import random_switch_commands
from tests.topology.bed import COMPANY, Bed, file_of

BY_HAND = (
    "ls-add sw0 -- lsp-add sw0 a -- lsp-set-addresses a '00:00:01:00:00:03 10.0.0.3'",
    "lr-add lr0 -- lrp-add lr0 in 00:00:00:00:ff:01 10.0.0.254/24 -- lsp-add-router-port sw0 to-lr0 in",
    "ls-add public -- lsp-add-localnet-port public ln provider -- set Logical_Switch_Port ln tag_request=7",
    "lrp-add lr0 lr0-public 02:00:c0:00:02:0a 192.0.2.10/24 -- lsp-add-router-port public public-lr0 lr0-public",
    "lrp-set-gateway-chassis lr0-public c4712491-9256-40f2-b465-ffbff849ba0f 15",
    "lr-nat-add lr0 snat 192.0.2.10 10.0.0.0/24 -- set NAT 192.0.2.10 options:stateless=false",
    "lr-nat-add lr0 dnat_and_snat 192.0.2.20 10.0.0.3",
    "acl-add sw0 to-lport 5 'outport == \"a\" && tcp' drop",
)


def check_exact(bed):
    """Adopting the exported file changes only labels, and applying it elsewhere makes the same rows."""
    before = bed.contents()
    uuids = set(bed.rows())
    text = bed.export()
    bed.apply(text, "--adopt")
    assert (bed.contents(), set(bed.rows())) == (before, uuids)
    assert bed.try_apply(text, "--diff").out == "No changes.\n"
    fresh = Bed()
    fresh.apply(text)
    assert fresh.contents() == before
    return text


def test_network_built_by_hand_becomes_keys_that_the_lab_runs():
    bed = Bed(*BY_HAND)
    text = bed.export()
    content = tomllib.loads(text)
    assert content["commands"] == ["ovn-nbctl acl-add sw0 to-lport 5 'outport == \"a\" && tcp' drop"]
    assert content["switch"]["public"] == {
        "subnet": "192.0.2.0/24",
        "physical": "provider",
        "vlan": 7,
        "localnet": "ln",
    }
    assert content["vm"]["a"]["floating_ip"] == "192.0.2.20"
    assert content["router"]["lr0"]["port"]["sw0"] == {
        "address": "10.0.0.254", "mac": "00:00:00:00:ff:01", "name": "in", "peer": "to-lr0"
    }  # fmt: skip
    before = bed.contents()
    bed.apply(text, "--adopt")
    assert bed.contents() == before
    assert all(file_of(row) == "net" for row in bed.rows().values() if not isinstance(row, nb.NBGlobal))
    assert load(text).find("provider").ping("192.0.2.20")


def test_rows_that_a_script_has_doubled_are_exported_twice():
    dhcp = "--id=@d create DHCP_Options cidr=10.0.0.0/24 -- set Logical_Switch_Port a dhcpv4_options=@d"
    dns = "--id=@d create DNS records:a=10.0.0.3 -- add Logical_Switch sw0 dns_records @d"
    twins = "create Logical_Switch name=twin"
    check_exact(Bed(BY_HAND[0], dhcp, dhcp, dns, dns, twins, twins, "ls-add", "ls-add 'odd \"name\" $x'"))


def test_applied_file_is_exported_without_further_commands():
    bed = Bed()
    bed.apply(COMPANY)
    content = tomllib.loads(bed.export())
    assert (content["name"], len(content["commands"])) == ("company", 1)
    assert content["group"]["shop_db"]["allow_in"] == ["icmp", "tcp/5432 from shop_web"]


def test_one_of_several_files_is_exported_by_its_name_with_the_provider_network_that_it_borrows():
    tenant = 'switch.public = {{physical = "p", subnet = "192.0.2.0/24"}}\nrouter.{0}.outside = "192.0.2.{1}"'
    bed = Bed()
    bed.apply(tenant.format("a", 10), file="a.toml")
    bed.apply(tenant.format("b", 11), file="b.toml")
    assert "`pyovn export b` prints that file" in bed.export()
    assert "there is no file c; the applied files are a, b" in bed.pyovn("export", "c").err
    text = bed.export("b")
    assert list(tomllib.loads(text)["router"]) == ["b"] and bed.try_apply(text, "--diff").status == 0


@pytest.mark.parametrize("source", ["--sample=openstack", "--nb=pyovn/samples/kubernetes/n1-ovnnb_db.db.gz"])
def test_rows_of_a_cloud_are_left_out(source, capsys):
    assert run_pyovn("export", [source]) == 0
    out, _ = capsys.readouterr()
    assert tomllib.loads(out) == {} and out.startswith("# left out")


def built_by(lines):
    bed = Bed()
    for line in lines:
        if not any(word in line for word in ("$(", "sbctl", "wait")):
            bed.try_nbctl(line.removeprefix("ovn-nbctl ").removesuffix(" || true"))
    assert len(bed.rows()) > 1
    # These would be ovn-northd's and ovn-ic's.
    for uuid in bed.rows(nb.LogicalSwitch):
        bed.nbctl(f"remove Logical_Switch {uuid} other_config interconn-ts")
    bed.nbctl(f"remove NB_Global . options {' '.join(KEYS_OF_NORTHD)}")
    return bed


@pytest.mark.long
@pytest.mark.parametrize("network", [name for name in NETWORKS if name != "nothing"])
def test_networks_of_the_tests_of_northd_are_exported_exactly(network):
    check_exact(built_by(commands(network)))


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(1, 25))])
@pytest.mark.parametrize(
    "draw", [random_commands, random_switch_commands, random_router_commands, random_function_commands]
)
def test_random_networks_are_exported_exactly(draw, seed):
    check_exact(built_by(draw(seed)))
