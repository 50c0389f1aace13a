"""Replaces the daemons of a running host by those of another installation.

The host keeps its database, its guests and its chassis.
"""

import os
from contextlib import contextmanager
from pathlib import Path

from tests.clouds.machines import INSTALLATION
from tests.waiting import eventually

_BRIDGES = ("br-int", "br-ex")


@contextmanager
def _replaced(host, installation):
    """Remove the host's datapath, and start other daemons after the block.

    Only the host's ovsdb-server runs in the block.
    """
    _end(host, "ovn-controller", "ovn-appctl exit --restart")
    _end(host, "ovs-vswitchd", "ovs-appctl exit --cleanup")
    yield
    _end(host, "ovsdb-server", "ovs-ctl stop")
    host.use_programs(installation)
    host.start_switch()
    host.start_controller()
    assert_runs(host, installation)


def _end(host, daemon, command):
    process = f"/proc/{host.pid_of(daemon)}"
    host.sh(command)
    eventually(lambda: not os.path.exists(process))


def assert_runs(host, installation):
    """Assert that the host's daemons are those of an installation, or with None the tested ones."""
    # Our daemons share their interpreter, but each maps the msgspec of its own installation.
    prefix = Path(installation or INSTALLATION).resolve()
    for daemon in ("ovsdb-server", "ovs-vswitchd", "ovn-controller"):
        mapped = Path(f"/proc/{host.pid_of(daemon)}/maps").read_text()
        assert any(f"{prefix}/{folder}/" in mapped for folder in ("lib", "bin", "sbin")), (
            f"{daemon} of {host} is not from {prefix}"
        )


def replace_release(host, installation):
    """An earlier release need not understand the datapath of a later one, so it starts without any."""
    with _replaced(host, installation):
        pass


def change_to_upstream(host, fabric, installation):
    """Upstream's switch gets its userspace datapath, because the kernel may lack the module.

    Its tunnels leave through a bridge.
    """
    with _replaced(host, installation):
        host.upstream = installation
        _set_offloads(host, fabric, "off")
        host.sh(f"ip address flush dev tunnel scope global; sysctl -qw {_tunnel_settings(arp_ignore=8, rp_filter=1)}")
        settings = (f"set Bridge {bridge} datapath_type=netdev" for bridge in (*_BRIDGES, "br-tunnel"))
        host.vsctl(f"--no-wait add-br br-tunnel -- add-port br-tunnel tunnel -- {' -- '.join(settings)}")
        host.vsctl("--no-wait set Open_vSwitch . external_ids:ovn-bridge-datapath-type=netdev")
    eventually(lambda: host.succeeds("ip link set br-tunnel up"))
    host.sh(f"ip address add {host.tunnel_address}/24 dev br-tunnel")


def leave_upstream(host, fabric):
    with _replaced(host, None):
        host.upstream = None
        _set_offloads(host, fabric, "on")
        settings = (f"set Bridge {bridge} 'datapath_type=\"\"'" for bridge in _BRIDGES)
        host.vsctl(
            f"--no-wait del-br br-tunnel -- {' -- '.join(settings)} -- remove Open_vSwitch . "
            "external_ids ovn-bridge-datapath-type"
        )
        host.sh(
            f"ip address add {host.tunnel_address}/24 dev tunnel; "
            f"sysctl -qw {_tunnel_settings(arp_ignore=0, rp_filter=0)}"
        )
    # The other hosts may have learned the MAC address of the bridge for the tunnel address, so announce the new one.
    host.sh("sysctl -qw net.ipv4.conf.tunnel.arp_notify=1; ip link set tunnel down; ip link set tunnel up")


def _tunnel_settings(**values):
    return " ".join(f"net.ipv4.conf.tunnel.{name}={value}" for name, value in values.items())


def _set_offloads(host, fabric, state):
    """The userspace datapath needs complete checksums from the host's cables and guests.

    A guest may be deleted meanwhile.
    """
    fabric.sh("; ".join(f"ethtool -K {host.name}-{segment} tx {state}" for segment in ("tunnel", "public")))
    host.sh(
        f"cd /sys/class/net; for guest in t[0-9]*; do ip netns exec $guest ethtool -K eth0 tx {state} || true; done"
    )
