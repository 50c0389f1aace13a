"""The guides that continue the tutorial work as they are written, one after another on the same network."""

import pytest

from tests.docs.pages import blocks, sections
from tests.docs.steps import play, steps
from tests.integration import needs
from tests.integration.readers import follow, follow_tutorial, machines, on, run
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

TLS = "docs/guides/tls.md"
PROVIDER = "docs/guides/provider-network.md"
DHCP_HEADINGS = ("Serve addresses by DHCP", "Serve names by DNS")
REPLACE = "docs/guides/replace-host.md"
CHASSIS = "ovn-sbctl --bare --columns=_uuid,name find Chassis hostname=host2"
FLOATING_IP = f"ping -c 1 -w {PATIENCE_S} 203.0.113.20"


def is_open(hosts, source):
    """Whether `outside` gets a connection to the southbound database from this address."""
    code = f"import socket; socket.create_connection(('192.0.2.1', 6642), 2, ('{source}', 0))"
    return hosts.sh("outside", f'python3 -c "{code}"').status == 0


def hostnames(hosts):
    return sorted(run(hosts, "host1", "ovn-sbctl --bare --columns=hostname list Chassis").split())


def test_guides_for_provider_network_firewall_tls_and_host_replacement_work_in_sequence():
    needs.need("nft")
    with machines("host1", "host2", "host3", "outside") as hosts:
        hosts.lan("provider", ("host1", "eth1"), ("outside", "eth1"))
        run(hosts, "outside", "ip address add 203.0.113.1/24 dev eth1; ip address add 198.51.100.9/32 dev eth0")
        run(hosts, "host1", "ip route add 198.51.100.9 dev eth0")
        follow_tutorial(hosts)
        play(on(hosts), "docs/tutorials/getting-started.md", "Check the result")
        headings = dict.fromkeys(heading for heading, _, _ in sections(PROVIDER) if heading not in DHCP_HEADINGS)
        play(on(hosts), PROVIDER, *headings)

        eventually(lambda: is_open(hosts, "198.51.100.9"))
        play(on(hosts), "docs/reference/trust-model.md")
        assert not is_open(hosts, "198.51.100.9")
        eventually(lambda: is_open(hosts, "192.0.2.4"))

        chassis = run(hosts, "host1", CHASSIS)
        follow(hosts, blocks(TLS, "Invite a host", "Close the unencrypted port"))
        play(on(hosts), TLS, "Check the connection", "Renew certificates", "Check the result")
        assert (
            run(hosts, "host1", "ovn-nbctl --wait=hv sync; ovn-sbctl --bare --columns=target list Connection")
            == "pssl:6652:192.0.2.1\n"
        )
        assert run(hosts, "host1", CHASSIS) == chassis
        run(hosts, "outside", FLOATING_IP)

        follow(hosts, blocks(REPLACE, "Remove the host"))
        eventually(
            lambda: "no connection to the southbound database" in run(hosts, "host2", "ovn-ctl status_controller")
        )
        follow(hosts, blocks(REPLACE, "Stop the old machine", "Join the new host"))
        play(on(hosts), REPLACE, "Check the result")
        assert hostnames(hosts) == ["host1", "host3"]
        run(hosts, "outside", FLOATING_IP)


def test_dhcp_guide_continues_the_tutorial_in_one_shell():
    needs.need("dhclient", "dig")
    with machines("host1", "host2") as hosts:
        # The guide writes to /etc, which the machines share with the real one.
        run(
            hosts,
            "host1",
            "mkdir /run/upper /run/work; "
            "mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work etc /etc",
        )
        follow_tutorial(hosts)
        run(hosts, "host1", "".join(blocks(PROVIDER, *DHCP_HEADINGS)))
        for step in steps(PROVIDER, *DHCP_HEADINGS):
            if step.shown:
                step.check(run(hosts, step.host, step.command))
