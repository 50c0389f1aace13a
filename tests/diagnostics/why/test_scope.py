"""A preview compares only the pairs whose packets can match a changed row. Its result must equal that for all pairs.

PYOVN_SCOPE_SEEDS=FIRST:END selects the random clouds.
"""

from __future__ import annotations

from itertools import product
from operator import and_, or_, sub, xor
from random import Random

import pytest

from pyovn.diagnostics.model.network.ranges import exactly
from pyovn.diagnostics.tools.policy.consequences import consequences
from pyovn.diagnostics.tools.policy.difference import Comparison
from pyovn.diagnostics.tools.policy.scope import ALL_PAIRS, Scope
from tests.diagnostics.clouds.northbound import Northbound
from tests.diagnostics.reach.clouds import plan_cloud
from tests.diagnostics.why.previews import END, FIRST, changed, random_change, tenants

CHANGES = 3


def pairs_in(preview):
    """Each changed pair with its traffic. The grouping into lines depends on the order of the work."""
    found = consequences(preview, None, None)
    assert not found.left_out
    pairs = set()
    for each in (*found.reachability, *found.behind):
        for sender, target in product(each.line.senders, each.line.targets):
            if sender != target:
                pairs.add((each.change, each.ipv6, each.receiver, sender, target, each.line.traffic))
    return pairs


def assert_same_as_for_all_pairs(preview, command):
    def all_pairs(self, groups):
        scope = scope_of(self, groups)
        scope.add(ALL_PAIRS)
        return scope

    scope_of, found = Comparison._scope, pairs_in(preview)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Comparison, "_scope", all_pairs)
        assert found == pairs_in(preview), command
    return found


@pytest.mark.long
@pytest.mark.parametrize("seed", range(int(FIRST), int(END)))
@pytest.mark.parametrize("kind", ["random cloud", "tenants"])
def test_random_change_has_the_same_effects_as_among_all_pairs(kind, seed, record_property):
    northbound = tenants(3) if kind == "tenants" else Northbound(" -- ".join(plan_cloud(seed).commands))
    random = Random(seed)
    counts = []
    while len(counts) < CHANGES:
        command = random_change(northbound, random)
        if preview := changed(northbound, command):
            counts.append(len(assert_same_as_for_all_pairs(preview, command)))
    record_property("changed pairs", counts)


SNAT = "lr-nat-add r{at} snat 172.16.{at}.1 10.0.0.0/24"
FLOATING_IP = "lr-nat-add r{at} dnat_and_snat 172.16.{at}.2 10.0.0.3"
TENANT_KINDS = {
    "SNAT": [SNAT],
    "floating IP": [SNAT, FLOATING_IP],
    "only a floating IP": [FLOATING_IP],
    "no NAT": [],
    "no port security": [SNAT, "lsp-set-port-security vm{at}-2"],
    "unknown addresses": [
        SNAT,
        FLOATING_IP,
        "lsp-set-port-security vm{at}-2",
        "add Logical_Switch_Port vm{at}-2 addresses unknown",
    ],
    "load balancer": [SNAT, "lb-add lb{at} 172.16.{at}.5:80 10.0.0.2:8080", "lr-lb-add r{at} lb{at}"],
    "exempted addresses": [
        "--id=@set create Address_Set name=near{at} addresses=172.16.0.0/16"
        " -- --id=@nat create NAT type=snat external_ip=172.16.{at}.1 logical_ip=10.0.0.0/24 exempted_ext_ips=@set"
        " -- add Logical_Router r{at} nat @nat"
    ],
}


def same_subnet(kinds):
    """A tenant of each of these kinds, all with the VMs 10.0.0.2 and 10.0.0.3, on one provider network.

    Only SSH may come in.
    """
    northbound = Northbound("ls-add public -- lsp-add-localnet-port public uplink physnet")
    for at, kind in enumerate(kinds, 1):
        northbound.add(
            f"lr-add r{at} -- ls-add s{at} -- lrp-add r{at} in{at} 02:00:00:01:{at:02x}:01 10.0.0.1/24",
            f"lsp-add-router-port s{at} s{at}-r in{at} "
            f"-- lrp-add r{at} gw{at} 02:00:00:02:{at:02x}:01 172.16.{at}.1/16",
            f"lsp-add-router-port public public-r{at} gw{at} -- lrp-set-gateway-chassis gw{at} h1",
            f"lr-route-add r{at} 0.0.0.0/0 172.16.0.1",
            f"acl-add s{at} to-lport 1 ip drop -- acl-add s{at} from-lport 1 ip allow-related",
            f"acl-add s{at} to-lport 2 'tcp.dst == 22' allow-related",
        )
        for vm in (2, 3):
            name = f"vm{at}-{vm}"
            address = f"'02:00:00:03:{at:02x}:0{vm} 10.0.0.{vm}'"
            northbound.add(
                f"lsp-add s{at} {name} -- lsp-set-addresses {name} {address} -- lsp-set-port-security {name} {address}"
            )
        for command in TENANT_KINDS[kind]:
            northbound.add(command.format(at=at))
    return northbound


def random_rule(random):
    """An ACL or routing policy for the first tenant of `same_subnet`."""
    address = random.choice(
        ("10.0.0.2", "10.0.0.3", "10.0.0.0/24", "172.16.1.2", "172.16.2.1", "172.16.2.2", "{10.0.0.2, 172.16.3.1}")
    )
    limit = f"ip4.{random.choice(('src', 'src', 'dst'))} == {address}"
    traffic = random.choice(
        ("tcp.dst == 22", "tcp.dst == 23", "20 < tcp.dst < 30", "(udp.dst == 53 || tcp.dst == 80)", "icmp4", "ip4")
    )
    forms = [
        f"{limit} && {traffic}",
        traffic,
        f"({limit} || ip6.src == fd00::2) && {traffic}",
        f"!({limit}) && {traffic}",
    ]
    condition = random.choice(forms)
    action = random.choice(("drop", "allow-related"))
    vm = f"vm1-{random.choice((2, 3))}"
    rules = [
        f"""acl-add s1 to-lport 3 'outport == "{vm}" && {condition}' {action}""",
        f"""acl-add s1 from-lport 3 'inport == "{vm}" && {condition}' drop""",
        f"acl-add s1 to-lport 3 '{condition}' {action}",
        f"lr-policy-add r1 3 '{condition}' drop",
    ]
    return random.choice(rules)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(CHANGES * int(FIRST), CHANGES * int(END)))
def test_random_rule_among_tenants_with_the_same_subnet_has_the_same_effects_as_among_all_pairs(seed):
    random = Random(seed)
    kinds = [random.choice(("SNAT", "floating IP", *TENANT_KINDS)) for _ in range(3)]
    command = random_rule(random)
    assert_same_as_for_all_pairs(changed(same_subnet(kinds), command), (kinds, command))


SOURCE_RULES = [
    """to-lport 3 'outport == "vm1-3" && ip4.src == 10.0.0.2 && tcp.dst == 23' allow-related""",
    """to-lport 3 'outport == "vm1-3" && (ip4.src == 10.0.0.2 || ip6.src == fd00::2) && tcp.dst == 23' allow-related""",
    """to-lport 3 'outport == "vm1-3" && ip4.src == 10.0.0.0/24' allow-related""",
]
RULES_WITHOUT_SOURCE = [
    """to-lport 3 'outport == "vm1-2" && ip4 && tcp.dst == 23' allow-related""",
    """to-lport 3 'outport == "vm1-2"' drop""",
]
OTHER_RULES = [
    """to-lport 3 'outport == "vm1-3" && tcp.dst == 23' allow-related""",
    """to-lport 3 'outport == "vm1-3" && ip4.src == 172.16.2.1' allow-related""",
    """from-lport 3 'inport == "vm1-2" && ip4' drop""",
]


@pytest.mark.long
@pytest.mark.parametrize("rule", [*SOURCE_RULES, *RULES_WITHOUT_SOURCE, *OTHER_RULES])
def test_rule_among_tenants_with_the_same_subnet_has_the_same_effects_as_among_all_pairs(rule):
    command = f"acl-add s1 {rule}"
    assert assert_same_as_for_all_pairs(
        changed(same_subnet(["floating IP", "floating IP", "no NAT"]), command), command
    )


@pytest.mark.parametrize("rule", [*SOURCE_RULES, *RULES_WITHOUT_SOURCE])
def test_pairs_to_compare_do_not_grow_with_tenants_that_have_the_same_subnet(rule, monkeypatch):
    scopes = []
    create = Scope.__init__
    monkeypatch.setattr(Scope, "__init__", lambda self, *arguments: scopes.append(self) or create(self, *arguments))
    sizes = []
    for count in (2, 4):
        consequences(changed(same_subnet(["floating IP"] * count), f"acl-add s1 {rule}"), None, 1)
        boxes = (*(box for pairs, _ in scopes[-1].ordinary() for box in pairs), *scopes[-1].forged)
        assert all(senders > 0 for senders, _ in boxes)
        sizes.append(max(senders.bit_count() for senders, _ in boxes))
    assert sizes[0] == sizes[1]


ROUTE_AND_ACL = """lr-route-add r1 10.0.2.0/24 172.16.2.1
-- acl-add s2 to-lport 3 'outport == "vm2-3" && ip4.src == 172.16.1.1 && icmp4' allow-related"""


@pytest.mark.long
def test_fix_between_two_tenants_opens_the_same_as_among_all_pairs():
    found = assert_same_as_for_all_pairs(changed(tenants(3), ROUTE_AND_ACL), ROUTE_AND_ACL)
    assert ("gained", False, "", "vm1-3", "vm2-3", "icmp") in found


@pytest.mark.long
def test_route_to_another_tenant_is_followed_through_its_router():
    command = "lr-route-add r2 10.0.2.3 172.16.1.1"
    assert ("gained unusual", False, "", "vm2-2", "physical", "all") in assert_same_as_for_all_pairs(
        changed(tenants(2), command), command
    )


def with_virtual_port(northbound):
    northbound.add(
        "lsp-add s1 vip -- lsp-set-addresses vip '02:00:00:03:01:09 10.0.1.9' -- lsp-set-type vip virtual",
        "lsp-set-options vip virtual-ip=10.0.1.9 virtual-parents=vm1-2",
        "pg-add servers vip vm1-2",
    )
    return northbound


GROUP_ACL = "acl-add servers to-lport 3 'outport == @servers && tcp.dst == 80' allow-related"


@pytest.mark.long
def test_acl_of_a_group_with_a_virtual_port_opens_the_same_as_among_all_pairs():
    assert assert_same_as_for_all_pairs(changed(with_virtual_port(tenants(2)), GROUP_ACL), GROUP_ACL)


def test_virtual_port_in_a_group_does_not_widen_the_targets(monkeypatch):
    scopes = []
    create = Scope.__init__
    monkeypatch.setattr(Scope, "__init__", lambda self, *arguments: scopes.append(self) or create(self, *arguments))
    consequences(changed(with_virtual_port(tenants(2)), GROUP_ACL), None, 1)
    assert scopes[-1].forged
    assert all(targets > 0 for _, targets in scopes[-1].forged)


def test_pairs_to_compare_do_not_grow_with_the_other_tenants(monkeypatch):
    scopes = []
    sizes = []
    create = Scope.__init__
    monkeypatch.setattr(Scope, "__init__", lambda self, *arguments: scopes.append(self) or create(self, *arguments))
    for count in (3, 6):
        consequences(changed(tenants(count), ROUTE_AND_ACL), None, 1)
        boxes = (*(box for pairs, _ in scopes[-1].ordinary() for box in pairs), *scopes[-1].forged)
        assert all(elements > 0 for box in boxes for elements in box)
        sizes.append(max(elements.bit_count() for box in boxes for elements in box))
    assert sizes[0] == sizes[1]


@pytest.mark.parametrize("count", [0, 3, 100])
def test_long_sets_of_addresses_combine_like_sets_of_numbers(count):
    random = Random(count)
    many = set(random.sample(range(3000), 1000))
    some = set(random.sample(range(3000), count))
    for operation in (and_, xor, or_, sub):
        assert operation(exactly(many), exactly(some)) == exactly(operation(many, some))
        assert operation(exactly(some), exactly(many)) == exactly(operation(some, many))
