"""Machines in network namespaces, on which tests run the commands from the pages of the manual."""

import re
import shlex
from contextlib import closing, contextmanager

from pyovn.lab.real.real_network import RealNetwork
from tests.docs.steps import play
from tests.integration import needs
from tests.waiting import PATIENCE_S

WITHOUT_SYSTEMD = (
    "Start the central node",
    "Make the machine a host",
    "Connect two VMs",
    "Add a second host",
    "Add a load balancer",
)


@contextmanager
def machines(*names):
    """Machines with nothing running, on one Ethernet, with the addresses from 192.0.2.1 up."""
    needs.need("unshare", "nsenter")
    with closing(RealNetwork(uses_own=True)) as made:
        for name in names:
            made.machine(name)
        made.lan("lan", *((name, "eth0") for name in names))
        for number, name in enumerate(names, 1):
            made.must(name, f"ip address add 192.0.2.{number}/24 dev eth0")
        yield made


def run(hosts, host, script):
    """Run a shell script on a host, stopping at the first failure. /etc/ovn becomes /run/ovn, which is private to the
    host.
    """
    return hosts.must(
        host, shlex.join(["timeout", str(2 * PATIENCE_S), "sh", "-ec", script.replace("/etc/ovn", "/run/ovn")])
    )


def on(hosts):
    """A function for `play`, which runs each step on the machine that it names."""
    return lambda step: run(hosts, step.host, step.command)


def follow(hosts, code):
    """Run each code block on the machines that its first line (`# on NAME…`) names, and return the output.

    The word TOKEN in a block is replaced by the last join token that was printed.
    """
    printed = ""
    for block in code:
        for token in re.findall(r"^ovn1\.\S+", printed, re.M)[-1:]:
            block = block.replace("TOKEN", token)
        for host in re.match(r"# on (.*)", block)[1].split():
            printed += run(hosts, host, block)
    return printed


def follow_tutorial(hosts):
    play(on(hosts), "docs/tutorials/getting-started.md", *WITHOUT_SYSTEMD)
