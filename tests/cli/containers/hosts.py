"""Hosts for testing the CNI plugin: a lab host, and a wrapper that injects a fault at one step.

`cni` acts as the container runtime.
"""

import errno
import json
import os
from contextlib import nullcontext
from io import StringIO
from ipaddress import ip_network
from itertools import count

from pyovn.cli.client import Unreachable
from pyovn.cli.containers import plugin
from pyovn.cli.containers.host import EVERYWHERE, Link, Route

NETWORK = """
ovn-nbctl ls-add net0 -- set Logical_Switch net0 other_config:subnet=10.5.0.0/24 other_config:ipv6_prefix=fd05::
ovn-nbctl lr-add r0 -- lrp-add r0 r0-net0 02:00:00:00:05:01 10.5.0.1/24 fd05::1/64
ovn-nbctl --wait=sb lsp-add-router-port net0 net0-r0 r0-net0
"""


def cni(host, command, container="a", env=None, **fields):
    """Run the plugin for `eth0` of a container, whose namespace has the same name.

    Returns the JSON answer, which has a "code" on failure.
    """
    variables = {
        "CNI_COMMAND": command,
        "CNI_CONTAINERID": container,
        "CNI_IFNAME": "eth0",
        "CNI_NETNS": f"/run/netns/{container}",
    }
    config = {"cniVersion": "1.1.0", "name": "net0", "type": "ovn-cni", **fields}
    out = StringIO()
    status = plugin.run({**variables, **(env or {})}, json.dumps(config).encode(), host, out)
    answer = json.loads(out.getvalue() or "{}")
    assert status == ("code" in answer)
    return answer


def network(hosts):
    """Build a lab with this many hosts, the logical switch net0, and the namespaces `a` and `b` on each host."""
    # Imported here, because a test starts dozens of processes that need only `Faulty`, and the lab takes a second to
    # import.
    from pyovn.lab import load

    net = load(f"hosts = {hosts}")
    net.must("node1", NETWORK + "ovn-nbctl set-connection ptcp:6641")
    for node in net.hosts():
        net.must(node, "ip netns add a; ip netns add b")
    return [LabHost(net, node) for node in net.hosts()]


def remote(host):
    """The `northbound` configuration field for a host that is not the central node."""
    return {"northbound": f"tcp:{host.net.addresses['node1']}:6641"}


def remains(host):
    """The names of all logical ports, DNS rows, bridge ports and devices that containers have left."""
    rows = (
        "ovn-nbctl --bare --columns=name find Logical_Switch_Port type!=router; "
        "ovn-nbctl --bare --columns=_uuid list DNS"
    )
    ports = host.sh(f"{rows}; ovs-vsctl list-ports br-int").split()
    return [name for name in ports if not name.startswith("ovn-")] + [
        word for word in host.sh("ip -br link").split() if word[:3] == "cni"
    ]


def vanish(host, container):
    """Make a container disappear without a DEL, by replacing its namespace with an empty one. ovs-vswitchd is
    restarted, because in the lab it notices a missing device only at start-up.
    """
    host.net.stop(host.node, "ovs-vswitchd")
    host.sh(f"ip netns del {container}; ip netns add {container}")
    host.net.start(host.node, "ovs-vswitchd")
    host.sh("sleep 10")


def reaches(host, container, address):
    return host.net.sh(host.node, f"ip netns exec {container} ping -c 1 -W 1 {address}").status == 0


def addresses(result):
    return [each["address"].partition("/")[0] for each in result["ips"]]


class LabNamespace:
    """A `Namespace` in the lab, implemented with the lab's `ip` command."""

    def __init__(self, net, node, name):
        self.net = net
        self.node = node
        self.prefix = f"ip -n {name}" if name else "ip"

    def ip(self, line):
        done = self.net.sh(self.node, f"{self.prefix} {line}")
        if done.status:
            raise OSError(errno.EEXIST if "File exists" in done.err else errno.EINVAL, done.err)
        return json.loads(done.out) if line.startswith("-j") else None

    def link(self, name):
        found = (each for each in self.ip("-j link") if each["ifname"] == name)
        return next((Link(each["address"], each["mtu"], "UP" in each["flags"]) for each in found), None)

    def addresses(self, name):
        return [
            f"{each['local']}/{each['prefixlen']}" for each in self.ip(f"-j address show dev {name}")[0]["addr_info"]
        ]

    def routes(self, name):
        routes = [
            (version, each) for version in (4, 6) for each in self.ip(f"-j -{version} route") if each["dev"] == name
        ]
        found = [
            (each["dst"].replace("default", EVERYWHERE[version]), each.get("gateway", "")) for version, each in routes
        ]
        return [Route(str(ip_network(destination)), gateway) for destination, gateway in found]

    def mtu_at(self, address):
        return next(
            (link["mtu"] for link in self.ip("-j address") for each in link["addr_info"] if each["local"] == address),
            None,
        )

    def add_veth(self, name, peer, there, mtu, mac=""):
        settings = (there and f"netns {os.path.basename(there)} ") + (mac and f"address {mac}")
        self.ip(f"link add {name} mtu {mtu} up type veth peer name {peer} mtu {mtu} {settings}")

    def delete(self, name):
        if self.link(name):
            self.ip(f"link del {name}")

    def silence(self, name):
        """Do nothing: the lab's kernel has no such settings."""

    def set_up(self, name, mac):
        self.ip(f"link set {name} {f'address {mac}' if mac else ''} up")

    def add_address(self, name, address):
        self.ip(f"address add {address} dev {name} {'nodad' * (':' in address)}")

    def add_route(self, name, route):
        self.ip(f"route add {route.destination} via {route.gateway} dev {name}")


class LabHost:
    """A lab node as the plugin's `Host`."""

    def __init__(self, net, node):
        self.net = net
        self.node = node
        self.connect = net.nodes[node].connect

    def sh(self, line):
        return self.net.must(self.node, line)

    def namespace(self, file=""):
        name = os.path.basename(file)
        if name and name not in self.sh("ip netns").split():
            raise OSError(errno.ENOENT, os.strerror(errno.ENOENT))
        return LabNamespace(self.net, self.node, name)

    def ask(self, daemon, command):
        done = self.net.sh(self.node, f"{daemon[:3]}-appctl -t {daemon} {command}")
        return None if done.status else done.out.strip()

    def lock(self):
        return nullcontext()

    def limit(self, seconds):
        """Do nothing: no wait in the lab is unbounded."""


class Killed(BaseException):
    """Simulates that the plugin's process is killed."""


class Faulty:
    """A `Host` that injects a fault into database or namespace call number `step`. Only calls for which `counts`
    returns True are numbered.

    The fault is "killed" (the plugin dies), "refused" (the call fails), "lost" (the call succeeds but its reply is
    lost), or a function, which runs before the call as a concurrent process would.
    """

    def __init__(self, host, step, fault, counts=lambda name, arguments: True):
        self.host = host
        self.step = step
        self.fault = fault
        self.counts = counts
        self.ask = host.ask
        self.limit = host.limit
        self.lock = host.lock
        self.steps = count()
        self.has_struck = False

    def connect(self, target):
        return Steps(self, self.host.connect(target), Unreachable(target.remotes, "End of file"))

    def namespace(self, file=""):
        return Steps(self, self.host.namespace(file), OSError(errno.ENOMEM, os.strerror(errno.ENOMEM)))


def is_change(name, arguments):
    """Whether a call changes state.

    The tests run a concurrent process only before such calls, which covers every interleaving between a read and the
    next change.
    """
    if name == "call":
        return any(operation["op"] in ("insert", "update", "mutate") for operation in arguments[1][1:])
    return name in ("add_veth", "set_up", "add_address")


class Steps:
    """A proxy for a database client or namespace of a `Faulty` host; it counts the calls and injects the fault."""

    def __init__(self, host, inner, error):
        self.host = host
        self.inner = inner
        self.error = error

    def __getattr__(self, name):
        def step(*arguments):
            if name == "close" or not self.host.counts(name, arguments) or next(self.host.steps) != self.host.step:
                return getattr(self.inner, name)(*arguments)
            self.host.has_struck = True
            if callable(self.host.fault):
                self.host.fault()
                return getattr(self.inner, name)(*arguments)
            if self.host.fault == "lost":
                getattr(self.inner, name)(*arguments)
            raise Killed if self.host.fault == "killed" else self.error

        return step
