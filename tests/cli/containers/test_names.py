"""Containers' names in OVN's DNS, and in the output of `ovn-nbctl show`, `pyovn graph` and `pyovn why`."""

import pytest

from tests.cli.containers.hosts import addresses, cni, network, remains, remote

WEB = {"CNI_ARGS": "IgnoreUnknown=1;K8S_POD_NAME=Web"}


def resolved(host, question):
    return host.net.sh(host.node, f"ip netns exec b dig @10.5.0.1 +short {question}").out.split()


def test_a_container_on_another_host_is_found_by_name_alias_and_address_until_del():
    one, two = network(2)
    fields = {"domain": "Net0.internal.", "dns": {"search": ["example.org"]}}
    web = cni(one, "ADD", "a", WEB, runtimeConfig={"aliases": {"net0": ["www", "no name"], "other": ["db"]}}, **fields)
    cni(two, "ADD", "b", **fields, **remote(two))
    one.net.sync()
    ipv4, ipv6 = addresses(web)
    assert web["dns"] == {"search": ["net0.internal", "example.org"]}
    assert [resolved(two, name) for name in ("web", "web.net0.internal", "www", "web AAAA", "db")] == [[ipv4]] * 3 + [
        [ipv6],
        [],
    ]
    assert resolved(two, f"-x {ipv4}") == resolved(two, f"-x {ipv6}") == ["web.net0.internal."]
    cni(one, "DEL")
    one.net.sync()
    assert resolved(two, "web") == [] and len(remains(one)) == 1


def test_a_replacement_container_takes_over_the_dns_name_of_the_old_one(host):
    pod = {"CNI_ARGS": "K8S_POD_NAMESPACE=shop;K8S_POD_NAME=web"}
    cni(host, "ADD", "a", pod, domain="internal")
    new = cni(host, "ADD", "b", pod, domain="internal")
    assert resolved(host, "web.shop.internal") == addresses(new)[:1]
    cni(host, "DEL", "a")
    host.net.sync()
    assert resolved(host, "web.shop.internal") == addresses(new)[:1]


def test_no_dns_records_are_created_without_a_domain(host):
    cni(host, "ADD", "a", WEB)
    assert host.sh("ovn-nbctl list DNS") == ""


@pytest.mark.long
def test_nbctl_show_graph_and_why_print_the_container_name(host):
    cni(host, "ADD", "a", WEB)
    cni(host, "ADD", "b", {"CNI_ARGS": "K8S_POD_NAME=db"})
    port = next(name for name in remains(host) if name.startswith("b-"))
    assert f"port {port} (aka db)" in host.sh("ovn-nbctl show")
    for line in ("pyovn graph", "pyovn why Web db"):
        assert "Web" in host.sh(line) and port not in host.sh(line), line
    host.sh(f"ovn-nbctl --wait=hv lsp-set-enabled {port} disabled")
    answer = host.net.sh(host.node, "pyovn why Web db").out
    assert "disabled" in answer and "Neutron" not in answer
