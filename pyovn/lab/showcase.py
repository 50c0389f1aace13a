"""The beginning of `pyovn demo`: a small network at the lab's prompt, in which a connection is dropped, explained and
repaired.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass

from pyovn.lab.prompt import Prompt
from pyovn.lab.topology_file import SMALL, load, read
from pyovn.lab.unix.shell import Outcome

TOPOLOGY = SMALL.replace("[switch.web]\n", "[switch.web]\ndhcp = true\n")
QUESTION = "why vm1 db2 tcp/5432"
CONNECTION = "vm1 nc -vz -w 2 db2 5432"


@dataclass(frozen=True, slots=True)
class Shown:
    """A line of the prompt and its result. The `caption` introduces it, unless it continues the line before."""

    caption: str
    line: str
    outcome: Outcome
    should_succeed: bool

    @property
    def is_as_expected(self) -> bool:
        return (self.outcome.status == 0) == self.should_succeed


def showcase() -> Iterator[Shown]:
    """Run the lines one by one."""
    network = load(TOPOLOGY)
    prompt = Prompt(network, read(TOPOLOGY))
    network.vms["db2"].serve(5432)
    network.acl("db", 'inport == "db2" && ip', "allow-related", direction="from-lport")
    for vm in network.vms.values():
        network.nbctl("lsp-set-port-security", vm.name, f"{vm.mac} {vm.address}")

    def run(caption: str, line: str, *, should_succeed: bool = True) -> Shown:
        return Shown(caption, line, prompt.run(line), should_succeed)

    yield run("A network of four VMs on two hosts", "graph network")
    yield run("A VM gets its address from OVN's DHCP", "vm1 dhclient -v vm1")
    yield run("A ping crosses the router, and the tunnel to the other host", "vm1 ping -c 2 db2")
    rule = """ovn-nbctl acl-add db to-lport 1000 'outport == "db2" && ip' drop"""
    yield run("A firewall rule cuts off the database", rule)
    yield run("", CONNECTION, should_succeed=False)
    yield run("pyovn names the rule, and suggests a fix", QUESTION, should_succeed=False)
    fix = json.loads(prompt.run(f"{QUESTION} --json").out)["remedy"]
    yield run("The fix repairs the connection", " && ".join(fix))
    yield run("", CONNECTION)
