"""`pyovn why VM dns [NAME]`, `dhcp`, `metadata` and `--size`, with and without probes."""

import pytest

from tests.diagnostics.probe.cloud import nb, probe, serve_dns

LONG = pytest.mark.long


def offer(net, *options):
    row = net.must("n1", "ovn-nbctl lsp-get-dhcpv4-options vm1").split()[0]
    nb(net, f"set DHCP_Options {row} " + " ".join(f"'options:{each}'" for each in options))


def add_record(net, name):
    nb(net, f"-- --id=@d create DNS records:{name}=10.0.1.3 -- add Logical_Switch web dns_records @d")


def why(net, words):
    done = net.sh("n1", f"pyovn why {words}")
    return done.status, done.out + done.err


def test_private_dns_server_that_no_database_has_is_unknown(net):
    offer(net, "dns_server=10.96.0.20")
    status, text = why(net, "vm1 dns")
    assert status == 2 and "no database shows whether the DNS server 10.96.0.20 exists" in text, text


def test_probe_queries_the_server_that_dhcp_names(net, undo):
    offer(net, "dns_server=10.96.0.20")
    status, text = probe(net, "vm1 dns")
    assert status == 2 and "a DNS query from 10.0.1.2 to 10.96.0.20 was sent out of eth1, and got no reply" in text, (
        text
    )
    undo(serve_dns(net, "10.96.0.20", {}))
    status, text = probe(net, "vm1 dns")
    assert (status, text.splitlines()[0]) == (0, "yes: vm1 reaches 10.96.0.20, its DNS server"), text


@LONG
@pytest.mark.parametrize(
    ("name", "error", "status", "words"),
    [
        ("www.example.org", 0, 0, "which resolves www.example.org to 192.0.2.8"),
        ("ftp.example.org", 0, 1, "has no address for ftp.example.org: NXDOMAIN"),
        ("www.example.org", 5, 1, "REFUSED"),
        ("", 5, 2, "replies with REFUSED for the root zone"),
    ],
)
def test_reply_of_the_server_decides_about_a_name(net, undo, *, name, error, status, words):
    offer(net, "dns_server=10.96.0.20")
    undo(serve_dns(net, "10.96.0.20", {"www.example.org": "192.0.2.8"}, error))
    found, text = probe(net, f"vm1 dns {name}")
    assert found == status and words in text, text


@LONG
def test_machine_without_a_dns_service_is_a_no(net):
    offer(net, "dns_server=172.16.0.1")
    status, text = probe(net, "vm3 dns", "n2")
    assert status == 1 and "port unreachable" in text, text


def test_record_of_an_old_domain_is_revealed(net):
    offer(net, "dns_server=172.16.0.1", 'domain_name="\\"fresh\\""')
    add_record(net, "web.former")
    status, text = why(net, "vm1 dns web")
    assert status == 2 and "switch web has no DNS record for web.fresh, but has web.former" in text, text
    status, text = why(net, "vm1 dns WEB.former")
    assert (status, text.splitlines()[0]) == (
        0,
        "yes: according to the configuration, OVN resolves web.former for vm1: 10.0.1.3",
    ), text


def test_name_that_two_rows_have_resolves_to_the_addresses_of_both(net):
    offer(net, "dns_server=172.16.0.1")
    add_record(net, "web.former")
    again = "--id=@d create DNS records:web.former=10.0.1.77 -- add Logical_Switch web dns_records @d"
    net.must(next(iter(net.nodes)), f"ovn-nbctl --wait=hv -- {again}")
    first_line = why(net, "vm1 dns web.former")[1].splitlines()[0]
    assert "10.0.1.3" in first_line and "10.0.1.77" in first_line


def test_router_as_dns_server_answers_for_the_records(net):
    offer(net, "dns_server=10.0.1.1")
    add_record(net, "web.lxd")
    status, text = probe(net, "vm1 dns")
    assert (
        status == 0
        and "such as web.lxd" in text
        and "a DNS query for web.lxd from 10.0.1.2 to 10.0.1.1 got its reply" in text
    ), text
    assert why(net, "vm1 dns other.lxd")[0] == 1


@LONG
def test_acl_that_drops_the_query_hides_the_records(net):
    offer(net, "dns_server=10.0.1.1")
    add_record(net, "web.lxd")
    nb(net, "acl-add web from-lport 99 'udp.dst == 53' drop")
    assert [why(net, f"--no-preview vm1 dns {name}")[0] for name in ("", "web.lxd")] == [1, 1]


@LONG
def test_dhcp_of_both_families_is_probed(net):
    nb(
        net,
        """-- --id=@d create DHCP_Options 'cidr="fd00:1::/64"' 'options:server_id="02:00:00:00:00:fe"'"""
        " -- set Logical_Switch_Port vm1 dhcpv6_options=@d",
    )
    status, text = probe(net, "vm1 dhcp")
    assert status == 0 and "an offer of 10.0.1.2" in text and "an offer of fd00:1::2" in text, text


@LONG
def test_metadata_service_has_to_listen(net, undo):
    nb(net, "lsp-add web meta -- lsp-set-type meta localport -- lsp-set-addresses meta '02:00:00:00:00:99 10.0.1.99'")
    offer(net, 'classless_static_route="{169.254.169.254/32,10.0.1.99, 0.0.0.0/0,10.0.1.1}"')
    undo("n1", "ovs-vsctl del-port meta")
    net.guest("n1", "meta", "02:00:00:00:00:99", "10.0.1.99/24", port="meta")
    net.must("meta", "ip addr add 169.254.169.254/32 dev meta")
    net.sync()
    status, text = probe(net, "vm1 metadata")
    assert (status, text.splitlines()[0]) == (
        1,
        "no: the path to the metadata service works, but nothing listens on tcp/80",
    ), text
    net.must("meta", "python3 -m http.server 80 &")
    assert probe(net, "vm1 metadata")[0] == 0


@LONG
def test_size_is_compared_with_the_gateway_mtu(net):
    nb(net, "set Logical_Router_Port r1-outside options:gateway_mtu=1300")
    status, text = why(net, "--size=1301 vm1 1.1.1.1 tcp/443")
    assert status == 1 and "exceed the gateway_mtu 1300 of r1-outside" in text, text
    status, text = why(net, "--size=1300 vm1 1.1.1.1 tcp/443")
    assert status == 0 and "an MTU of at least 1300 on the physical network" in text, text


@LONG
def test_size_is_compared_with_dhcp_and_the_local_underlay(net, undo):
    undo("n1", "ip link set ens3 mtu 9000")
    net.must("n1", "ip link set ens3 mtu 1500")
    offer(net, "mtu=1480")
    assert [why(net, f"--size={size} vm1 vm4 icmp")[0] for size in (1480, 1481)] == [0, 1]
    assert why(net, "--size=1400 vm1 web")[0] == 2


@pytest.mark.parametrize(
    ("change", "sentence"),
    [
        ("remove DHCP_Options ROW options lease_time", "lacks lease_time"),
        ("""set DHCP_Options ROW 'options:dns_server="{10.0.0.1"'""", 'options:dns_server "{10.0.0.1" cannot be sent'),
    ],
)
def test_first_line_names_the_wrong_dhcp_option(net, change, sentence):
    row = net.must("n1", "ovn-nbctl lsp-get-dhcpv4-options vm1").split()[0]
    nb(net, change.replace("ROW", row))
    assert why(net, "--no-preview vm1 dhcp")[1].startswith(f"no: DHCP_Options 10.0.1.0/24: {sentence}")


def test_offered_address_that_another_machine_has_is_no_yes(net, undo):
    nb(net, "lsp-set-port-security p1")
    assert probe(net, "p1 dhcp")[0] == 0
    undo("outside", "ip addr del 172.16.1.11/32 dev v100")
    net.must("outside", "ip addr add 172.16.1.11/32 dev v100")
    status, text = probe(net, "p1 dhcp")
    assert status == 2, text
    assert "also answers for the offered address 172.16.1.11" in text.splitlines()[0]
