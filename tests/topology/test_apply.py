"""`pyovn apply`: its plan, whose rows it changes, and what it refuses."""

import json

import pytest

from pyovn.schemas import nb
from pyovn.topology.rows import own_schema_json
from pyovn.topology.wanted import LocalClient
from tests.topology.bed import COMPANY, ROUTER, WEB, Bed, applied, file_of

PUBLIC = 'switch.public = {physical = "physnet", vlan = 7, subnet = "192.0.2.0/24"}\n'
CONTAINER = (
    "lsp-add web c1 -- set Logical_Switch_Port c1 external_ids:cni-network=n 'addresses=\"02:77:00:00:00:01 10.0.0.4\"'"
)


def tenant(name, number):
    return PUBLIC + f'router.{name} = {{outside = "192.0.2.{number}", gateway = "gw"}}\n'


def test_edit_changes_only_what_it_names_and_the_plan_says_so():
    bed = applied(COMPANY)
    before = bed.state()
    edited = COMPANY.replace('["web1", "web2", "db1"]', '["new", "web1", "web2", "db1"]').replace(
        'tcp/80"], log = true }\nshop_db', 'tcp/443"], log = true }\nshop_db'
    )
    done = bed.try_apply(edited, "--diff")
    assert (done.status, bed.state()) == (1, before)
    assert done.out.splitlines() == [
        "~ DNS names in shop.internal: new.shop.internal: none → 10.1.0.5 2001:db8:a:1:0:aff:fe01:5",
        "+ VM new on switch shop: 02:00:0a:01:00:05 10.1.0.5 2001:db8:a:1:0:aff:fe01:5; port security; "
        "with DHCP 10.1.0.0/24",
        "+ rule of group shop_web: allow-related outport == @shop_web && tcp.dst == 443 (to-lport 1002)",
        "- rule of group shop_web: allow-related outport == @shop_web && tcp.dst == 80 (to-lport 1002)",
        "2 to add, 1 to change, 1 to remove.",
    ]  # fmt: skip
    bed.apply(edited)
    changed = [bed.rows()[uuid].__table__ for uuid, values in bed.state().items() if before.get(uuid) != values]
    assert sorted(changed) == ["ACL", "DNS", "Logical_Switch", "Logical_Switch_Port", "Port_Group"]


def test_new_vm_gets_no_address_of_a_container_and_the_container_stays():
    bed = applied(WEB, CONTAINER)
    bed.apply(WEB.replace('"a", ', '"c", '))
    assert bed.names(nb.LogicalSwitchPort) == ["b", "c", "c1"]
    assert (bed.port("b").addresses, bed.port("c").addresses) == (
        ("02:00:0a:00:00:03 10.0.0.3",),
        ("02:00:0a:00:00:05 10.0.0.5",),
    )
    assert "10.0.0.4 is in use by VM c1 on switch web" in bed.refusal(WEB + 'vm.b.address = "10.0.0.4"')


def test_vm_keeps_its_mac_address_when_it_is_renumbered_and_nobody_takes_its_address():
    bed = applied(WEB)
    assert "10.0.0.2 is needed by both a and b" in bed.refusal(WEB + 'vm.b.address = "10.0.0.2"')
    bed.apply(WEB.replace('"10.0.0.0/24"', '["10.9.0.0/24", "fd00::/64"]'))
    assert bed.port("b").addresses == ("02:00:0a:00:00:03 10.9.0.3 fd00::3",)


def test_default_gateway_stays_while_it_is_among_the_hosts():
    bed = applied('hosts = ["h1", "h2"]\n' + ROUTER)
    assert bed.apply('hosts = ["h1", "h2", "h3"]\n' + ROUTER) == "No changes.\n"
    bed.apply('hosts = ["h1", "h3"]\n' + ROUTER)
    assert [row.chassis_name for row in bed.rows(nb.GatewayChassis).values()] == ["h3"]


@pytest.mark.parametrize("address", ["10.0.0.2", "fd00::2"])
def test_one_stated_address_leaves_the_other_ip_version_alone_and_a_list_is_complete(address):
    text = WEB.replace('"10.0.0.0/24"', '["10.0.0.0/24", "fd00::/64"]')
    bed = applied(text)
    assert bed.apply(text + f'vm.a.address = "{address}"') == "No changes.\n"
    bed.apply(text + f'vm.a.address = ["{address}"]')
    fresh = applied(text + f'vm.a.address = "{address}"')
    assert bed.port("a").addresses[0].split()[1:] == fresh.port("a").addresses[0].split()[1:] == [address]


def test_group_has_no_rule_for_a_direction_that_it_does_not_filter():
    bed = applied(WEB + 'group.i = {vms = ["a"], allow_in = []}\ngroup.o = {vms = ["b"], allow_out = []}')
    found = {(row.direction, row.match.split()[2]) for row in bed.rows(nb.ACL).values()}
    assert found == {("to-lport", "@i"), ("from-lport", "@o")}


def test_unreachable_southbound_server_costs_only_the_check_of_the_gateways():
    bed = Bed()
    done = bed.try_apply(ROUTER, "--yes", "--sb=unix:absent.sock")
    assert done.status == 0 and "could not check the gateways' names" in done.err and "absent.sock" in done.err
    assert bed.names(nb.LogicalRouter) == ["r"]


def test_undo_is_not_promised_for_the_first_transaction_of_a_database():
    bed = Bed()
    bed.nbctl("--all destroy NB_Global")
    assert "cannot be undone" in bed.apply(WEB) and "pyovn undo last" in bed.apply(ROUTER)


@pytest.mark.parametrize(("file", "reason"), [("2.yml", "looks like a number"), ("a b.toml", "must"), ("a", "has no")])
def test_file_name_that_cannot_be_a_label_is_refused_with_the_reason(file, reason):
    assert f"cannot label the rows, because it {reason}" in Bed().refusal(WEB, file=file)


def test_change_by_hand_is_a_difference_and_a_row_added_by_hand_is_listed():
    bed = applied(WEB, "lsp-set-addresses a '02:00:0a:00:00:02 10.0.0.77'", "acl-add web to-lport 9 tcp allow")
    assert bed.apply(WEB).splitlines()[:2] == [
        "~ VM a on switch web: addresses: 02:00:0a:00:00:02 10.0.0.77 → 02:00:0a:00:00:02 10.0.0.2",
        "? rule of switch web: allow tcp (to-lport 9); added by hand, and left alone",
    ]
    assert len(bed.rows(nb.ACL)) == 1


def test_what_the_daemons_write_is_no_difference_and_does_not_fail_the_commit():
    bed = applied(WEB + PUBLIC)

    def daemons_write():
        bed.nbctl("set Logical_Switch_Port a up=true -- set Logical_Switch web external_ids:ovn-last-tunnel-key=9")
        bed.nbctl("set Logical_Switch_Port public-wire tag=7 -- set NB_Global . options:mac_prefix=x sb_cfg=3")
        return True

    bed.answer = daemons_write
    edited = (
        'commands = ["ovn-nbctl set NB_Global . options:a=b"]\n'
        + WEB.replace('"b"', '"c"')
        + "vm.a.port_security = true\n"
    )
    assert bed.try_apply(edited + PUBLIC.replace("vlan = 7", "vlan = 8")).status == 0
    assert bed.port("a").up and bed.nbctl("get Logical_Switch web external_ids:ovn-last-tunnel-key") == '"9"'
    bed.apply(edited + PUBLIC.replace("vlan = 7, ", ""))
    assert bed.port("public-wire").tag is None and "mac_prefix" in bed.nbctl("get NB_Global . options")


@pytest.mark.parametrize(
    ("edited", "line"),
    [
        (WEB + "vm.a.port_security = true", "lsp-set-addresses a unknown"),
        (WEB + "vm.a.port_security = true", "lsp-del a"),
        (WEB + "vm.a.port_security = true", "set Logical_Switch_Port a 'external_ids:\"pyovn:file\"=other'"),
        (WEB + "switch.db = {}", "ls-add db"),
        ('name = "net"', CONTAINER),
        ('commands = ["ovn-nbctl set NB_Global . options:a=b"]\n' + WEB, "set NB_Global . options:a=c"),
    ],
)
def test_commit_fails_if_somebody_has_changed_the_rows_since_the_plan(edited, line):
    bed = applied(WEB)
    states = []
    bed.answer = lambda: [bed.nbctl(line), states.append(bed.state())]
    done = bed.try_apply(edited)
    assert done.status == 2 and "somebody has changed the database since the plan" in done.err
    assert [bed.state()] == states


def test_nothing_is_committed_without_consent():
    bed = Bed()
    assert "add --yes" in bed.try_apply(WEB).err
    bed.answer = lambda: False
    assert bed.try_apply(WEB).status == 1 and not bed.rows(nb.LogicalSwitch)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        (CONTAINER, "cannot remove switch web, because it holds VM c1 on switch web, which belongs to the CNI plugin"),
        (
            "acl-add web to-lport 9 tcp drop",
            "it holds rule of switch web: drop tcp (to-lport 9), which was made by hand",
        ),
    ],
)
def test_row_that_holds_rows_of_others_is_not_removed(line, message):
    assert message in applied(WEB, line).refusal('name = "net"')


@pytest.mark.parametrize(
    ("marks", "owner"),
    [
        ("'external_ids:\"neutron:revision_number\"=1'", "Neutron"),
        ("'external_ids:\"k8s.ovn.org/network\"=default'", "ovn-kubernetes"),
        ("external_ids:incus_switch=x", "Incus"),
        ("external_ids:cni-network=n", "the CNI plugin"),
        ("'external_ids:\"pyovn:file\"=other'", "the file other"),
    ],
)
def test_rows_of_other_software_and_files_are_never_adopted(marks, owner):
    bed = Bed(f"ls-add web -- lsp-add web a -- set Logical_Switch_Port a {marks}")
    assert f"VM a on switch web belongs to {owner}" in bed.refusal(WEB, "--adopt")


def test_rows_made_by_hand_are_taken_over_only_with_adopt_and_keep_their_addresses():
    bed = Bed("ls-add web -- lsp-add web b -- lsp-set-addresses b '52:54:00:00:00:01 10.0.0.2'")
    before = bed.port("b")
    assert "line 1: switch.web: switch web was made by hand, like 1 other row" in bed.refusal(WEB)
    assert "= VM b on switch web\n" in bed.apply(WEB, "--adopt")
    assert (bed.port("b").uuid, bed.port("b").addresses, file_of(bed.port("b"))) == (
        before.uuid,
        before.addresses,
        "net",
    )


def test_files_share_a_provider_network_until_the_last_one_leaves():
    bed = Bed()
    bed.apply(tenant("a", 10), file="a.toml")
    assert "192.0.2.10 is in use by router a" in bed.refusal(tenant("b", 10), file="b.toml")
    other_vlan = tenant("b", 11).replace("vlan = 7", "vlan = 8")
    assert "is on physnet with VLAN 7, not on physnet with VLAN 8; it belongs to the file a" in bed.refusal(
        other_vlan, file="b.toml"
    )
    bed.apply(tenant("b", 11), file="b.toml")
    assert bed.try_apply(tenant("a", 10), "--diff", file="a.toml").status == 0
    assert "> switch public: passes to the file b" in bed.apply('name = "a"')
    assert bed.names(nb.LogicalSwitchPort) == ["public-b", "public-wire"]
    assert bed.try_apply(tenant("b", 11), "--diff", file="b.toml").status == 0
    bed.apply('name = "b"')
    assert len(bed.rows()) == 1


def test_provider_network_made_by_hand_is_used_without_being_changed():
    bed = Bed("ls-add public -- lsp-add-localnet-port public ln physnet -- set Logical_Switch_Port ln tag=7")
    before = bed.state()
    bed.apply(tenant("a", 10))
    assert (
        bed.names(nb.LogicalSwitchPort) == ["ln", "public-a"] and bed.try_apply(tenant("a", 10), "--diff").status == 0
    )
    bed.apply('name = "net"')
    assert bed.state() == before


@pytest.mark.parametrize("text", ["", "switch.other = {}"])
def test_empty_file_or_namesake_does_not_replace_a_network(text):
    assert 'add name = "net" to replace them' in applied(WEB).refusal(text, file="elsewhere/net.toml")


def test_keys_and_commands_of_the_lab_are_listed_as_skipped():
    text = 'commands = ["a rm -r /tmp/x", "node1 ovn-nbctl --wait=hv ls-add more # why", "ovn-nbctl del-ssl"]\n'
    bed = Bed()
    report = json.loads(bed.apply(text + WEB + 'vm.a.host = "node1"\ncable.a = "loss=5%"', "--json"))
    assert report["skipped"] == ["cable", "vm.NAME.host", "a rm -r /tmp/x", "ovn-nbctl del-ssl"]
    assert report["committed"] and report["changes"][0] == {
        "action": "add",
        "table": "Logical_Switch",
        "title": "switch more",
        "details": [],
    }


def test_preview_shows_the_traffic_that_stops_and_check_refuses_it():
    bed = applied(WEB)
    bed.files["policy.txt"] = "must a b tcp/22\n"
    closed = WEB + 'group.g = {vms = ["b"], allow_in = ["tcp/80"]}'
    before = bed.state()
    done = bed.try_apply(closed, "--yes", "--preview", "--check=policy.txt")
    assert (done.status, bed.state()) == (1, before) and "1 line of policy.txt would newly fail" in done.err
    assert "Reachability: lost" in done.out and "Logical flows" not in done.out
    report = json.loads(bed.apply(closed.replace("tcp/80", "tcp/22"), "--check=policy.txt", "--json"))
    assert report["committed"] and report["preview"]["newly_failing"] == []


def test_older_schema_that_lacks_a_column_is_named(monkeypatch):
    older = json.loads(json.dumps(own_schema_json())) | {"version": "6.1.0"}
    del older["tables"]["ACL"]["columns"]["tier"], older["tables"]["DNS"]["columns"]["options"]
    bed = Bed()

    class Older(LocalClient):
        def call(self, method, params):
            return older if method == "get_schema" else super().call(method, params)

    monkeypatch.setattr(bed, "connect", lambda target: Older(bed.database))
    message = bed.refusal('commands = ["ovn-nbctl --tier=1 acl-add web to-lport 1 tcp drop"]\n' + WEB)
    assert "needs the column tier of ACL, which the server's schema 6.1.0 lacks" in message
    done = bed.try_apply(WEB.replace("vms", 'domain = "test", vms'), "--yes")
    assert done.status == 0 and "schema 6.1.0 lacks the option ovn-owned" in done.err
    assert [row.options for row in bed.rows(nb.DNS).values()] == [{}]


MISTAKES = {
    "commands = ['ovn-nbctl create Address_Set name=g_ip4']\n[group.g]": "the address set g_ip4 is needed by both",
    "group:\n  g:\n    allow_in:\n": "line 3: group.g.allow_in: expected a list, got no value; write [] for",
    WEB + "vm.a = {address = [], port_security = true}": "vm.a: a has no IP address, so port security would let it",
    WEB + "vm.a.floating = '1.1.1.1'": 'line 2: vm.a.floating: "floating" is not known here; did you mean floating_ip?',
    WEB + "vm.a.floating_ip = '1.1.1.1'": "vm.a.floating_ip: a floating IP needs a router on web",
    WEB + "vm.a.limit_in = '10 MB'": 'vm.a.limit_in: "10 MB" is not a rate such as',
    WEB + "group.g.vms = ['aa']": "group.g.vms: there is no VM aa; the VMs are a, b; did you mean a?",
    WEB + "group.my-group.vms = []": "cannot be the name of a group",
    WEB + "group.g.allow_in = ['tcp/80 to a']": 'group.g.allow_in: "tcp/80 to a" is not a rule such as',
    WEB + "group.g.allow_in = ['tcp/0']": '"0" is not a port from 1 to 65535',
    WEB + "group.g.allow_in = ['tcp from wep']": "did you mean web?",
    WEB + "group.g.allow_in = ['tcp from 10.0.0.1/8']": "has host bits set",
    WEB + "balancer.l = {address = '10.0.0.9:80', backends = 'a'}": "nobody would answer ARP or ND for 10.0.0.9",
    WEB + "balancer.l = {address = '[fd00::1]:80', backends = 'a'}": "balancer.l.backends: fd00::1 has no backend",
    WEB + "balancer.l = {address = '1.1.1.1', backends = 'a', check = true}": "balancer.l.check: OVN checks only",
    ROUTER + "router.r.routes.'1.0.0.0/8' = '9.9.9.9'": "9.9.9.9 is not in a subnet of router r",
    ROUTER + "router.r.forward.22 = 'a'": 'router.r.forward.22: "22" is not a port such as "tcp/2222"',
    ROUTER + "switch.db = {subnet = '10.1.0.0/24', vms = ['c']}\nrouter.r.forward.'tcp/22' = 'c'": "r cannot reach c",
    WEB + "group.g.allow_in = ['tcp from ,']": "is not a rule such as",
    ROUTER + "router.r.port.web.adress = '10.0.0.9'": "did you mean address?",
    ROUTER + "vm.a.floating_ip = '192.0.2.9'": "192.0.2.9 is needed by both r and the floating IP of a",
    "hosts = ['h1']\n" + ROUTER + "router.r.gateway = ['h2']": "router.r.gateway: there is no host h2",
    PUBLIC + "router.r.outside = '198.51.100.9/24'": "is not in a subnet of a switch that has the key physical",
    "switch.s = {vlan = 5}": "switch.s.vlan: only a provider network",
    "switch.s = {subnet = 'fd00::/48', ipv6 = 'slaac'}": "switch.s.ipv6: SLAAC works only in a /64",
    "switch.s = {subnet = 'fd00::/64', ipv6 = 'slaac'}": "slaac needs the advertisements of a router",
    "switch.s = {mtu = 'big'}": "switch.s.mtu: expected a number, got text",
    "[switch.s]\ncommands = []": "it belongs at the top of the file",
    "commands = ['ovn-nbctl ls-add $(id)']": "`$` needs a shell",
    "commands = ['node1 ovn-nbctl ls-add a; id']": "`;` needs a shell",
    "commands = ['node1 sh -c \"ovn-nbctl ls-add a\"']": "begin the line with ovn-nbctl",
    "commands = ['ovn-nbctl --db=unix:x ls-add a']": "leave out --db",
    "commands = ['ovn-nbctl lsp-add nowhere a']": "ovn-nbctl lsp-add nowhere a: nowhere: switch name not found",
}


@pytest.mark.parametrize("text", MISTAKES)
def test_mistake_names_its_key_and_changes_nothing(text):
    assert MISTAKES[text] in Bed().refusal(text)


def test_real_network_is_not_held_to_the_limits_of_the_lab():
    names = json.dumps([f"v{number}" for number in range(1001)])
    bed = applied(f'hosts = 300\nswitch.default = {{subnet = "10.0.0.0/16", vms = {names}}}')
    assert len(bed.rows(nb.LogicalSwitchPort)) == 1001
