"""The final checks of the guides that need systemd or other software print their output on real daemons.

tests/clients/ and tests/clouds/ run the other steps of these guides. Here a few commands make the same state.
"""

import json
import shlex

import pytest

from tests.docs.pages import blocks
from tests.docs.steps import play, steps
from tests.integration.readers import follow, machines, on, run

pytestmark = [pytest.mark.integration, pytest.mark.long]

CHECK = "Check the result"


def plug_as_libvirt_does(hosts):
    (script,) = blocks("docs/guides/clients.md", "libvirt")
    plug = "ovs-vsctl add-port br-int vnet0 -- set Interface vnet0 type=internal external_ids:iface-id=$port"
    run(hosts, "host1", f"{script}{plug}; ovn-nbctl wait-until Logical_Switch_Port $port up=true")


def attach_as_podman_does(hosts):
    (script,) = blocks("docs/guides/containers.md", "Create a network")
    run(hosts, "host1", script.replace("/etc/cni", "/run/cni"))
    config = shlex.quote(json.dumps({"cniVersion": "1.0.0", "name": "net0", "type": "ovn-cni"}))
    request = "CNI_COMMAND=ADD CNI_CONTAINERID=c1 CNI_NETNS=/run/netns/web CNI_IFNAME=eth0 CNI_ARGS=K8S_POD_NAME=web"
    run(hosts, "host1", f"ip netns add web; echo {config} | {request} ovn-cni; ovn-nbctl --wait=hv sync")


def test_checks_show_real_output():
    with machines("host1", "host2") as hosts:
        run(hosts, "host1", "ovn-ctl start_northd; ovn-ctl join --encap-ip=192.0.2.1; ovn-nbctl --wait=hv ls-add sw0")
        play(on(hosts), "docs/guides/backup.md", CHECK)
        play(on(hosts), "docs/guides/upgrade.md", "Check the daemons")
        play(on(hosts), "docs/guides/monitoring.md", CHECK)

        attach_as_podman_does(hosts)
        play(on(hosts), "docs/guides/containers.md", CHECK)
        plug_as_libvirt_does(hosts)
        play(on(hosts), "docs/guides/clients.md", CHECK)

        run(hosts, "host1", "ovs-ctl start-ovs-ipsec --ovs-monitor-ipsec-options=--root-prefix=/run/strongswan")
        play(on(hosts), "docs/guides/ipsec.md", CHECK)

        follow(hosts, blocks("docs/guides/tls.md", "Invite a host"))
        (listing,) = steps("docs/guides/image.md", CHECK)
        listing.check(run(hosts, listing.host, listing.command.removeprefix("podman exec ovn-central ")))

        run(hosts, "host1", "ovn-ctl stop_controller; ovs-appctl exit --cleanup")
        run(hosts, "host1", "while ovs-ctl status; do sleep 0.1; done")
        play(lambda step: hosts.sh(step.host, step.command).err, "docs/guides/upgrade.md", CHECK)


def test_neutron_guide_registers_a_gateway_with_its_physical_network():
    with machines("host1", "host2") as hosts:
        hosts.lan("public", ("host2", "eth1"))
        play(on(hosts), "docs/guides/neutron.md", "Start the databases", "Join each compute node")
        run(hosts, "host2", "ovn-nbctl --db=tcp:192.0.2.1:6641 --wait=hv sync")
        settings = run(hosts, "host1", "ovn-sbctl --bare --columns=other_config list Chassis").split()
        assert {"ovn-cms-options=enable-chassis-as-gw", "ovn-bridge-mappings=public:br-ex"} <= set(settings)
