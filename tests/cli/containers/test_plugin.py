"""The CNI plugin in the lab: containers' connectivity, the commands' answers, and clean-up after a fault at
any step.
"""

import json
from contextlib import suppress
from io import StringIO
from itertools import count

import pytest

from pyovn.cli.containers import plugin
from pyovn.cli.containers.request import Attachment
from tests.cli.containers.hosts import (
    NETWORK,
    Faulty,
    Killed,
    addresses,
    cni,
    network,
    reaches,
    remains,
    remote,
    vanish,
)


def test_added_containers_can_ping_over_ipv4_and_ipv6_at_once_and_del_removes_everything(host):
    first = cni(host, "ADD", "a", dns={"nameservers": ["10.5.0.53"]})
    second = cni(host, "ADD", "b")
    assert all(reaches(host, "b", address) for address in (*addresses(first), "10.5.0.1", "fd05::1"))
    outer, inner = first["interfaces"]
    assert (outer.keys(), inner) == (
        {"name", "mac", "mtu"},
        {"name": "eth0", "mac": inner["mac"], "mtu": 8942, "sandbox": "/run/netns/a"},
    )
    assert first["ips"][0] == {"address": "10.5.0.2/24", "interface": 1, "gateway": "10.5.0.1"}
    assert first["routes"] == [{"dst": "0.0.0.0/0", "gw": "10.5.0.1"}, {"dst": "::/0", "gw": "fd05::1"}]
    assert (first["dns"], second["dns"]) == ({"nameservers": ["10.5.0.53"]}, {})
    host.sh("ovn-nbctl problems")
    host.sh("ip netns del b")
    assert [cni(host, "DEL", name, {"CNI_NETNS": ""}) for name in "abab"] == [{}] * 4
    assert remains(host) == []


def test_device_and_port_names_match_earlier_releases():
    attachment = Attachment("net0", "0123456789abcdef", "eth0")
    assert (attachment.device, attachment.port("h1")) == ("cni60c6ab1cbf45", "0123456789ab-ec1e770d492f")


def test_port_security_blocks_a_container_that_changes_its_ip_address(host):
    cni(host, "ADD")
    host.sh("ip -n a address del 10.5.0.2/24 dev eth0; ip -n a address add 10.5.0.99/24 dev eth0")
    assert not reaches(host, "a", "10.5.0.1")


def test_same_container_id_works_on_two_hosts_and_gc_is_per_host():
    one, two = network(2)
    first = cni(one, "ADD")
    _ = cni(two, "ADD", **remote(two))
    one.net.sync()
    assert reaches(two, "a", "-M do -s 8914 10.5.0.2")
    assert cni(two, "GC", **remote(two), **{"cni.dev/valid-attachments": None}) == {}
    assert cni(one, "CHECK", prevResult=first) == {}
    assert len(remains(one)) == 3


@pytest.mark.long
@pytest.mark.parametrize("fault", ["killed", "refused", "lost"])
def test_cni_del_cleans_up_after_an_add_interrupted_at_any_step(host, fault):
    for step in count():
        faulty = Faulty(host, step, fault)
        answer = None
        with suppress(Killed):
            answer = cni(faulty, "ADD")
        if not faulty.has_struck:
            break
        if fault != "killed":
            assert answer["code"] in (5, 11) and remains(host) == [], step
        assert cni(host, "DEL") == {}
        assert remains(host) == [], step
    assert step > 15 and addresses(answer)[0] == "10.5.0.2"


@pytest.mark.long
@pytest.mark.parametrize("command", ["ADD", "DEL"])
def test_cni_gc_cleans_up_after_an_add_or_del_killed_at_any_step(host, command):
    kept = cni(host, "ADD", "b")
    valid = {"cni.dev/valid-attachments": [{"containerID": "b", "ifname": "eth0"}]}
    before = remains(host)
    for step in count():
        assert command == "ADD" or "code" not in cni(host, "ADD")
        faulty = Faulty(host, step, "killed")
        with suppress(Killed):
            cni(faulty, command)
        host.sh("ip netns del a; ip netns add a")
        assert cni(host, "GC", **valid) == {}
        assert remains(host) == before, step
        if not faulty.has_struck:
            break
    assert cni(host, "CHECK", "b", prevResult=kept) == {}


def test_repeated_cni_add_is_refused_unless_the_network_namespace_was_recreated(host):
    first = cni(host, "ADD")
    assert cni(host, "ADD")["code"] == 100
    assert cni(host, "CHECK", prevResult=first) == {}
    host.sh("ip netns del a; ip netns add a")
    assert "code" not in cni(host, "ADD")
    assert reaches(host, "a", "10.5.0.1") and len(remains(host)) == 3


def test_cni_add_of_a_second_network_extends_prevresult_and_keeps_the_default_routes(host):
    host.sh(NETWORK.replace("net0", "net1").replace("r0", "r1").replace("10.5", "10.6").replace("05", "06"))
    first = cni(host, "ADD", cniVersion="0.4.0")
    assert [each["version"] for each in first["ips"]] == ["4", "6"] and "mtu" not in first["interfaces"][1]
    routes = [{"dst": "0.0.0.0/0"}, {"dst": "192.0.2.0/24"}, {"dst": "10.9.0.0/16", "gw": "10.6.0.9"}]
    second = {"CNI_IFNAME": "eth1"}
    both = cni(
        host, "ADD", "a", second, cniVersion="0.4.0", name="other", switch="net1", routes=routes, prevResult=first
    )
    assert [each["interface"] for each in both["ips"]] == [1, 1, 3, 3]
    assert both["routes"] == [*first["routes"], {"dst": "192.0.2.0/24", "gw": "10.6.0.1"}, routes[2]]
    assert cni(host, "CHECK", prevResult=both) == cni(host, "CHECK", "a", second, name="other", prevResult=both) == {}


MAC = "02:00:00:00:00:77"
WISHES = [
    ({"CNI_ARGS": "IgnoreUnknown=1;IP=10.5.0.77"}, {}, {"10.5.0.77"}),
    ({"CNI_ARGS": f"MAC={MAC}"}, {}, {MAC, "10.5.0.2", "fd05::ff:fe00:77"}),
    (
        {"CNI_ARGS": "IP=10.5.0.9"},
        {"args": {"cni": {"ips": ["10.5.0.77"], "mac": MAC}}, "cniVersion": "0.3.1"},
        {MAC, "10.5.0.77"},
    ),
    ({"CNI_ARGS": "IP=10.5.0.150"}, {}, {"10.5.0.150"}),
    ({}, {"runtimeConfig": {"ips": ["fd05::77/64"]}}, {"10.5.0.2", "fd05::77"}),
    ({}, {"runtimeConfig": {"ips": ["fd05::77/64", "10.5.0.77/24"], "mac": MAC}}, {MAC, "10.5.0.77", "fd05::77"}),
    # `podman network reload` sends a container's fixed addresses, followed by its current ones.
    (
        {},
        {"runtimeConfig": {"ips": ["10.5.0.77", "fd05::77", "10.5.0.77/24", "fd05:0::77"]}},
        {"10.5.0.77", "fd05::77"},
    ),
]


@pytest.mark.parametrize(("env", "fields", "wanted"), WISHES)
def test_requested_addresses_are_assigned_only_once(host, env, fields, wanted):
    host.sh("ovn-nbctl set Logical_Switch net0 other_config:exclude_ips=10.5.0.100..10.5.0.200")
    result = cni(host, "ADD", "a", env, **fields)
    assert wanted <= {result["interfaces"][1]["mac"], *addresses(result)}
    assert reaches(host, "a", "10.5.0.1") and reaches(host, "a", "fd05::1")
    assert cni(host, "ADD", "b", env, **fields)["code"] == 100
    assert len(remains(host)) == 3


@pytest.mark.parametrize(
    "setting",
    [
        "set Logical_Router_Port r0-net0 'mac=\"2:0:0:0:A:B\"'",
        "lsp-add net0 vm -- lsp-set-addresses vm '2:0:0:0:A:B 10.5.0.99'",
    ],
)
def test_ethernet_address_of_another_port_is_refused_however_that_port_spells_it(host, setting):
    host.sh(f"ovn-nbctl --wait=sb {setting}")
    assert cni(host, "ADD", env={"CNI_ARGS": "MAC=02:00:00:00:0a:0b"}).get("code") == 100


@pytest.mark.parametrize(("key", "versions"), [("subnet", [6]), ("ipv6_prefix", [4])])
def test_add_works_on_a_logical_switch_with_one_ip_version_and_no_router(host, key, versions):
    host.sh(f"ovn-nbctl remove Logical_Switch net0 other_config {key} -- lsp-del net0-r0")
    first = cni(host, "ADD", "a")
    second = cni(host, "ADD", "b")
    assert [6 if ":" in each else 4 for each in addresses(first)] == versions and second["routes"] == []
    assert reaches(host, "b", *addresses(first))


MTUS = [
    # The lab's hosts have an MTU of 9000.
    ("ovs-vsctl set open . external_ids:ovn-encap-type=vxlan", 8950),
    ("ovs-vsctl set open . external_ids:ovn-encap-type=vxlan,geneve", 8942),
    ("ovs-vsctl set open . external_ids:ovn-encap-ip=127.0.0.1", 1442),
    ("ovs-vsctl set open . external_ids:ovn-encap-ip='\"2001:db8::1\"'", 1422),
    (
        (
            "ip link add j mtu 1600 type dummy; ip address add 10.9.0.1/24 dev j; ovs-vsctl set open . "
            "external_ids:ovn-encap-ip=10.9.0.1"
        ),
        1542,
    ),
    ("ovn-nbctl set NB_Global . ipsec=true", 8896),
]


@pytest.mark.parametrize(("line", "mtu"), MTUS)
def test_default_mtu_fits_into_the_tunnels(host, line, mtu):
    host.sh(line)
    cni(host, "ADD", "a")
    cni(host, "ADD", "b", mtu=1300)
    assert [host.namespace(name).link("eth0").mtu for name in "ab"] == [mtu, 1300]


MISTAKES = [
    ({"CNI_COMMAND": ""}, {}, 4, "CNI_COMMAND"),
    ({"CNI_CONTAINERID": "-a"}, {}, 4, "CNI_CONTAINERID"),
    ({"CNI_IFNAME": "sixteen-letters!"}, {}, 4, "CNI_IFNAME"),
    ({"CNI_IFNAME": "eth%d"}, {}, 4, "CNI_IFNAME"),
    ({"CNI_NETNS": ""}, {}, 4, "CNI_NETNS is missing"),
    ({"CNI_NETNS": "/run/netns/none"}, {}, 4, "CNI_NETNS"),
    ({"CNI_COMMAND": "STATUS"}, {"mtu": 1000}, 50, "at least 1280"),
    ({"CNI_COMMAND": "STATUS"}, {"routes": [{"dst": "10.0.0.0/8", "gw": "192.0.2.1"}]}, 50, "192.0.2.1"),
    ({}, {"dns": {"nameservers": "10.5.0.53"}}, 7, '"nameservers" must be a list'),
    ({}, {"dns": {"options": [1]}}, 7, '"options" must be a list of strings'),
    ({}, {"prevResult": {"dns": {"domain": 5}}}, 7, '"domain" must be a string'),
    ({"CNI_COMMAND": "GC"}, {"cni.dev/valid-attachments": [{"containerID": "a"}]}, 7, "ifname"),
    ({"CNI_COMMAND": "CHECK"}, {}, 7, "prevResult"),
    ({"CNI_COMMAND": "STATUS"}, {"cniVersion": "1.0.0"}, 1, "1.1.0"),
    ({"CNI_ARGS": "MAC=01:00:00:00:00:01"}, {}, 7, "01:00:00:00:00:01"),
    ({"CNI_ARGS": "IP=10.6.0.1"}, {}, 7, "not in a subnet"),
    ({"CNI_ARGS": "IP=10.5.0.1"}, {}, 100, "10.5.0.1"),
    ({"CNI_ARGS": "MAC=02:00:00:00:05:01"}, {}, 100, "02:00:00:00:05:01"),
    ({"CNI_ARGS": "IP=10.5.0.255"}, {}, 100, "10.5.0.255"),
    ({"CNI_ARGS": "IP=10.5.0.7,10.5.0.8"}, {}, 7, "one address"),
    ({"CNI_ARGS": "IP=10.5.0.7,fd05::7,10.5.0.7,10.5.0.8"}, {}, 7, "one address"),
    ({}, {"cniVersion": "0.2.0"}, 1, "0.3.0, 0.3.1, 0.4.0, 1.0.0, 1.1.0"),
    ({"CNI_COMMAND": "CHECK"}, {"cniVersion": "0.3.1"}, 1, "0.4.0, 1.0.0, 1.1.0"),
    ({"CNI_ARGS": "IP=10.5.0.0"}, {}, 100, "network or broadcast address"),
    ({"CNI_ARGS": "IP=fd05::7%eth0"}, {}, 7, "zone"),
    ({"CNI_ARGS": "K8S_POD_NAME=\udcff"}, {}, 4, "CNI_ARGS"),
    ({}, {"timeout": "30"}, 7, '"timeout" must be an integer'),
    ({}, {"hostGateway": "yes"}, 7, "true or false"),
    ({}, {"domain": "a..b"}, 7, "not a DNS name"),
    ({}, {"domain": "internal", "dns": {"search": "a"}}, 7, '"search" must be a list'),
    ({}, {"args": {"cni": {"ips": "10.5.0.7"}}}, 7, '"ips" must be a list'),
    ({}, {"caCert": "a\0"}, 7, "control character"),
    ({}, {"hostGateway": True, "prevResult": {"routes": 5}}, 7, "routes"),
    ({}, {"name": None}, 7, "name"),
    ({}, {"ipam": {"type": "host-local"}}, 2, '"ipam": {"type":"host-local"}'),
    ({}, {"mtu": "1500"}, 7, "an integer"),
    ({}, {"mtu": 67}, 7, "from 68"),
    ({}, {"mtu": 1279}, 7, '"mtu" is 1279, but logical switch net0 has IPv6, which needs at least 1280'),
    ({}, {"switch": "none"}, 7, "no logical switches are named none"),
    ({}, {"routes": ["10.0.0.0/8"]}, 7, "list of objects"),
    ({}, {"routes": [{"dst": "10.0.0.1/8"}]}, 7, "host bits"),
    ({}, {"routes": [{"dst": "10.0.0.0/8", "gw": "fd05::1"}]}, 7, "another family"),
    ({}, {"routes": [{"dst": "10.0.0.0/8", "table": 5}]}, 2, "table"),
    ({}, {"routes": [{"dst": "10.0.0.0/8", "gw": "192.0.2.1"}]}, 7, "is not in a subnet"),
    ({}, {"prevResult": {"ips": 5}}, 7, "ips"),
    ({}, {"northbound": "127.0.0.1:6641"}, 7, '"northbound" must be a remote such as'),
    ({}, {"northbound": "tcp:127.0.0.1:1"}, 11, "tcp:127.0.0.1:1"),
]


def test_tunnels_that_are_too_small_for_ipv6_are_named_as_the_cause(host):
    host.sh(
        "ip link add j mtu 1300 type dummy; ip address add 10.9.0.1/24 dev j; ovs-vsctl set open . "
        "external_ids:ovn-encap-ip=10.9.0.1"
    )
    assert "the MTU of this host's tunnels is 1242" in cni(host, "ADD")["msg"]
    host.sh("ovn-nbctl --wait=sb remove Logical_Switch net0 other_config ipv6_prefix")
    assert cni(host, "ADD")["interfaces"][1]["mtu"] == 1242


def test_invalid_requests_get_cni_error_codes_and_change_nothing(host):
    for env, fields, code, words in MISTAKES:
        answer = cni(host, "ADD", "a", env, **fields)
        assert answer.get("code") == code and words in answer["msg"], (env, fields, answer)
        assert remains(host) == []
    assert cni(host, "DEL", mtu="1500", ipam={"type": "host-local"}, switch="none", timeout="30", domain=5) == {}


@pytest.mark.parametrize(
    ("command", "text", "answer"),
    [
        (
            "VERSION",
            '{"cniVersion": "1.0.0"}',
            {"cniVersion": "1.0.0", "supportedVersions": ["0.3.0", "0.3.1", "0.4.0", "1.0.0", "1.1.0"]},
        ),
        ("VERSION", "", {"cniVersion": "1.1.0"}),
        *(("ADD", text, {"code": 6}) for text in ("", "{", "[]", "[" * 100_000)),
    ],
    ids=range(6),
)
def test_version_command_and_invalid_json_are_answered_without_accessing_the_host(command, text, answer):
    out = StringIO()
    plugin.run({"CNI_COMMAND": command}, text.encode(), None, out)
    assert answer.items() <= json.loads(out.getvalue()).items()


OUTAGES = [
    ("ovn-ctl stop_northd", "ovn-northd has assigned no address in 3 s", 50),
    ("ovn-ctl stop_controller", "has not installed the flows", 50),
    ("ovs-appctl -t ovs-vswitchd exit", "has not installed the flows", 51),
    ("ovs-vsctl remove open . external_ids system-id", "ovn-ctl join", 50),
    (
        (
            "ovn-nbctl set Logical_Switch net0 other_config:subnet=10.5.0.0/30 -- lsp-add net0 p "
            "-- lsp-set-addresses p dynamic"
        ),
        "free",
        50,
    ),
]


@pytest.mark.parametrize(("line", "words", "status"), OUTAGES)
def test_during_an_outage_add_returns_try_again_later_and_status_reports_the_outage(host, line, words, status):
    assert cni(host, "STATUS") == {}
    host.sh(f"{line}; sleep 1")
    before = remains(host)
    answer = cni(host, "ADD", timeout=3)
    assert answer["code"] == 11 and words in answer["msg"]
    assert remains(host) == before
    assert cni(host, "STATUS", timeout=3).get("code") == status


DAMAGES = [
    ("ip -n a link set eth0 down", "down"),
    ("ip link del {device}", "missing"),
    ("ip -n a address del 10.5.0.2/24 dev eth0", "lacks the address 10.5.0.2/24"),
    ("ip -n a -6 route del default", "lacks the route to ::/0"),
    (f"ip -n a link set eth0 address {MAC}", MAC),
    ("ovn-nbctl lsp-del {port}", "no logical port"),
    ("ovs-vsctl del-port {device}", "has not installed the flows"),
    ("ovs-appctl -t ovs-vswitchd exit --cleanup; sleep 1", "ovs-vswitchd does not run"),
    ("ovn-appctl -t ovn-controller exit --restart; sleep 1", "ovn-controller does not run"),
    ("ovn-nbctl lsp-set-enabled {port} disabled", "is disabled"),
    (f"ovn-nbctl lsp-set-port-security {{port}} {MAC}", "port security"),
    ("ovn-nbctl lr-del r0", "the gateway 10.5.0.1 is no longer"),
    ("ovn-nbctl lrp-set-enabled r0-net0 disabled", "the gateway 10.5.0.1 is disabled"),
    ("ovn-nbctl lsp-set-enabled net0-r0 disabled", "the gateway 10.5.0.1 is disabled"),
    ("ovn-nbctl set Logical_Router r0 enabled=false", "the gateway fd05::1 is disabled"),
    ("ip -n a link set eth0 mtu 1400", "eth0 has the MTU 1400 instead of 8942"),
    ("ip link set {device} mtu 1400", "has the MTU 1400 instead of 8942"),
]


@pytest.mark.parametrize(("line", "words"), DAMAGES)
def test_cni_check_names_the_broken_part_of_an_attachment(host, line, words):
    result = cni(host, "ADD")
    port, device, _ = remains(host)
    host.sh(line.format(port=port, device=device))
    answer = cni(host, "CHECK", prevResult=result)
    assert answer["code"] == 102 and words in answer["msg"]


def test_cni_check_accepts_any_port_security_that_allows_the_addresses(host):
    result = cni(host, "ADD")
    port = remains(host)[0]
    mac = result["interfaces"][1]["mac"]
    blocked = {
        "": "",
        mac.upper(): "",
        f"'{mac} 10.5.0.0/24' '{mac} fd05::/64' {MAC}": "",
        f"'{mac} 10.5.0.9/24 fd05::/64'": "10.5.0.2",
    }
    blocked |= {"unknown": mac, f"'{mac} 10.5.0.300'": mac, f"unknown {MAC}": mac}
    for entries, address in blocked.items():
        host.sh(f"ovn-nbctl --wait=hv lsp-set-port-security {port} {entries}")
        assert cni(host, "CHECK", prevResult=result).get("msg", "").rpartition(" ")[2] == address
        assert reaches(host, "a", "10.5.0.1") == (not address)


def test_cni_add_keeps_the_dns_settings_of_earlier_plugins(host):
    earlier = {"dns": {"nameservers": ["10.5.0.53"], "search": ["example.org"], "domain": "example.org"}}
    result = cni(host, "ADD", domain="c.internal", dns={"nameservers": ["10.5.0.54", "10.5.0.53"]}, prevResult=earlier)
    assert result["dns"] == {
        "nameservers": ["10.5.0.54", "10.5.0.53"],
        "search": ["c.internal", "example.org"],
        "domain": "example.org",
    }


def test_cni_status_succeeds_again_when_ovn_northd_is_back(host):
    host.net.stop(host.node, "ovn-northd")
    assert cni(host, "ADD", timeout=3)["code"] == 11 and "ovn-northd" in cni(host, "STATUS", timeout=3)["msg"]
    host.net.start(host.node, "ovn-northd")
    assert cni(host, "STATUS") == {}


def test_cni_gc_without_a_list_removes_only_containers_that_are_gone(host):
    cni(host, "ADD", "a")
    kept = cni(host, "ADD", "b")
    vanish(host, "a")
    assert cni(host, "GC") == {} and len(remains(host)) == 3
    assert cni(host, "CHECK", "b", prevResult=kept) == {}


def test_cni_gc_cleans_the_host_while_the_northbound_database_is_down(host):
    cni(host, "ADD")
    port = remains(host)[0]
    none = {"cni.dev/valid-attachments": []}
    assert cni(host, "GC", northbound="unix:/run/missing.sock", **none)["code"] == 11
    assert remains(host) == [port]
    assert cni(host, "GC", **none) == {} and remains(host) == []
