"""`pyovn apply` respects the rows of others that name or use the file's rows, and shows what they lose."""

import json

import pytest

from pyovn.schemas import nb
from tests.topology.bed import ROUTER, WEB, applied

GUESTS = 'group.guests.vms = ["b"]\n'
WITHOUT_A = ROUTER.replace('"a", ', "")
SERVICES = (
    WEB.replace("vms", 'dhcp = true, domain = "test", vms') + 'balancer.l = {address = "1.1.1.1", backends = "b"}'
)


@pytest.mark.parametrize(
    ("line", "number"),
    [
        ("lr-nat-add r dnat_and_snat 192.0.2.77 10.0.0.2", 4),
        ("lr-route-add r 10.9.0.0/16 10.0.0.2", 4),
        ("lb-add l 192.0.2.80:80 10.0.0.2:80,10.0.0.4:80 -- lr-lb-add r l", 5),
        ("pg-add g b -- acl-add g to-lport 5 ip4.src==10.0.0.2/32 allow", 4),
        ("create Address_Set name=admins addresses=10.0.0.2", 4),
        ("ls-add tenant -- acl-add tenant to-lport 5 ip4.src==10.0.0.2 allow", 2),
    ],
)
def test_new_vm_gets_no_address_that_a_row_of_its_network_names(line, number):
    bed = applied(ROUTER, line)
    assert bed.try_apply(ROUTER, "--diff").status == 0
    bed.apply(WITHOUT_A)
    bed.apply(ROUTER.replace('"a"', '"new"'))
    assert bed.port("new").addresses[0].endswith(f" 10.0.0.{number}")
    bed.apply(ROUTER.replace('"a"', '"new"') + 'vm.new.address = "10.0.0.2"')


def test_new_vm_forms_no_ipv6_address_that_a_row_names():
    text = ROUTER.replace('"10.0.0.0/24"', '["10.0.0.0/24", "fd00::/64"], ipv6 = "slaac"')
    bed = applied(text, "lr-nat-add r dnat_and_snat 2001:db8::7 fd00::aff:fe00:4")
    bed.apply(text.replace('"b"', '"b", "c"'))
    assert bed.port("c").addresses == ("02:01:0a:00:00:04 10.0.0.4 fd00::1:aff:fe00:4",)


@pytest.mark.parametrize(
    ("line", "removed"),
    [
        ("acl-add web from-lport 9 inport==@guests drop", "group guests"),
        ("acl-add web from-lport 9 'ip4.src == $guests_ip4' drop", "group guests"),
        ("qos-add web from-lport 9 'inport == \"a\"' rate=5", "VM a on switch web"),
        ("lsp-add web child a 10", "VM a on switch web"),
    ],
)
def test_row_that_others_name_is_not_removed(line, removed):
    bed = applied(ROUTER + GUESTS, line)
    message = bed.refusal(WITHOUT_A + GUESTS.replace("guests", "visitors"))
    assert f"cannot remove {removed}, because it is named by" in message and "made by hand" in message
    bed.apply(WEB + GUESTS)


@pytest.mark.parametrize("name", ["guests_ip4", "guests_ip6"])
def test_group_whose_address_set_exists_is_refused(name):
    message = applied(WEB, f"create Address_Set name={name}").refusal(WEB + GUESTS)
    assert f"group.guests: the address set {name} is needed by both group guests and" in message


@pytest.mark.parametrize("vms", ['"a", "b"', ""])
@pytest.mark.parametrize("subnet", ["10.0.0.0/16", "10.0.1.0/25"])
def test_dhcp_options_of_a_resized_subnet_are_changed_in_place(subnet, vms):
    text = f'switch.web = {{subnet = "10.0.1.0/24", dhcp = true, vms = [{vms}]}}'
    bed = applied(text)
    (uuid,) = bed.rows(nb.DHCPOptions)
    bed.nbctl(f"lsp-add web hand -- lsp-set-dhcpv4-options hand {uuid}")
    bed.apply(text.replace("10.0.1.0/24", subnet))
    assert (bed.port("hand").dhcpv4_options, bed.rows()[uuid].cidr) == (uuid, subnet)


def test_plan_shows_the_references_that_the_rows_of_others_lose():
    bed = applied(SERVICES)
    (dhcp,), (dns,) = bed.rows(nb.DHCPOptions), bed.rows(nb.DNS)
    bed.nbctl(f"lsp-add web hand -- lsp-set-dhcpv4-options hand {dhcp}", "pg-add ops a")
    bed.nbctl(f"ls-add theirs -- ls-lb-add theirs l -- add Logical_Switch theirs dns_records {dns}")
    assert {
        "~ switch theirs: loses DNS names in test; loses load balancer l",
        "~ VM hand on switch web: loses DHCP 10.0.0.0/24",
        "~ group ops: loses VM a",
        "? VM hand on switch web; added by hand",
    } <= set(bed.apply(WEB.replace('"a", ', "")).splitlines())
    assert bed.port("hand").dhcpv4_options is None


def test_group_made_by_hand_around_a_vm_is_listed_with_its_rules():
    bed = applied(WEB, "pg-add ops a -- acl-add ops to-lport 2000 ip allow", "pg-add empty")
    report = json.loads(bed.apply(WEB, "--json"))
    assert report["added_by_hand"] == ["group ops", "rule of group ops: allow ip (to-lport 2000)"]
