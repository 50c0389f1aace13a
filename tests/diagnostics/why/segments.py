"""Configures and questions the VMs of a logical switch with several physical segments."""

from __future__ import annotations

from tests.diagnostics.why.verdicts import change

FAR = "192.0.2.7"
YES = 0
NO = 1
UNKNOWN = 2


def configure(lab, name, address, router, *options):
    """Give a VM an address in a /24 and a default route, and give its port DHCP options that say the same."""
    lab.must(
        name,
        f"ip addr flush dev {name} && ip addr add {address}/24 dev {name} && ip route replace default via {router}",
    )
    settings = (
        f"router={router}",
        f"server_id={router}",
        "server_mac='\"02:00:00:00:00:99\"'",
        "lease_time=3600",
        *options,
    )
    row = (
        f"create DHCP_Options cidr={address.rpartition('.')[0]}.0/24 {' '.join(f'options:{each}' for each in settings)}"
    )
    change(lab, f"-- --id=@row {row} -- set Logical_Switch_Port {name} dhcpv4_options=@row")


def passes(lab, source, address):
    """Whether a real ping is answered."""
    host, option = ("outside", f"-I {FAR}") if source == "internet" else (source, "")
    return any(
        lab.sh(host, f"ping -c 1 -W 3 {option} {address.replace('internet', FAR)}").status == 0 for _ in range(2)
    )


def answers(lab, source, address):
    """The exit statuses of `pyovn why`, and of `pyovn check` for a `must` line."""
    lines = (f"pyovn why --no-preview {source} {address}", f"echo must {source} {address} | pyovn check -")
    return {lab.sh("node1", line).status for line in lines}


def commits(lab, line, commands, prefix=""):
    lab.must("node1", f"echo {line} > expected")
    return lab.sh("node1", f"{prefix} ovn-nbctl --wait=sb --check=expected {commands}").status == 0
