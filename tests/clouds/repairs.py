"""Asks `pyovn why` about a mistake, runs the printed fix, and compares the traffic that this opens with the answer's
list.
"""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from itertools import product
from typing import NamedTuple

from pyovn.diagnostics.engine.reach.space import subtract
from pyovn.diagnostics.engine.reach.traffic import parse_traffic
from tests.clouds.machines import Machine
from tests.clouds.probes import probe
from tests.diagnostics.fixes import filled as with_proposed_values
from tests.waiting import eventually

OTHER_TRAFFIC = ("tcp/8081", "udp/5001")
_PROBES_AT_ONCE = 48


class Connection(NamedTuple):
    client: Machine
    address: str
    traffic: str

    def passes(self):
        return bool(probe(*self, answer_s=1) or probe(*self, answer_s=1))


class Operator:
    """Diagnoses on the machine `home`, and runs the cloud's commands with the function `run`."""

    def __init__(self, site, home, run):
        self.site = site
        self.home = home
        self._run = run
        self.watched = {}
        """The machines between which probes are sent before and after a fix, each with its addresses."""

    def ask(self, question, *phrases, on=None, status=1):
        """Assert that the printed answer has these phrases and no change of the northbound database.

        Returns the answer's JSON.
        """
        machine = on or self.home
        self.site.central.sync()
        done = machine.run(f"pyovn why {question}")
        print(f"\n{machine}# pyovn why {question}\n{done.stdout}")
        assert done.returncode == status and "ovn-nbctl" not in done.stdout
        assert [phrase for phrase in phrases if phrase not in done.stdout] == []
        answer = json.loads(machine.run(f"pyovn why --json {question}").stdout)
        assert all(command in done.stdout for command in answer["remedy"])
        return answer

    def apply(self, answer, on=None, **placeholders):
        """Run the commands of an answer: the cloud's, or those for the host `on`."""
        assert answer["remedy"]
        for command in map(with_proposed_values, answer["remedy"]):
            filled = re.sub(r"\b[A-Z_]+\b", lambda found: placeholders.get(found[0], found[0]), command)
            (on.sh if on else self._run)(filled)

    def open_connections(self, asked):
        """The connections that work, of those between the watched machines and to the address of `asked`."""
        addresses = {asked.address}.union(*self.watched.values())
        connections = []
        for client, address, traffic in product(self.watched, addresses, {asked.traffic, *OTHER_TRAFFIC}):
            if address not in self.watched[client]:
                connections.append(Connection(client, address, traffic))
        with ThreadPoolExecutor(_PROBES_AT_ONCE) as pool:
            return {each for each, passes in zip(connections, pool.map(Connection.passes, connections)) if passes}

    def await_failure(self, asked):
        eventually(lambda: not asked.passes())
        self.site.blocks(*asked)

    def repair(self, asked, question, *phrases, also=(), effect="the traffic passes in a test copy", **placeholders):
        """Repair a connection in the cloud. `also` has the connections that a note of the answer describes."""
        self.await_failure(asked)
        answer = self.ask(question, *phrases, effect)
        before = self.open_connections(asked)
        self.apply(answer, **placeholders)
        self.site.reaches(*asked)
        opened = self.open_connections(asked) - before - {asked, *also}
        print(f"{len(opened)} other probes pass now")
        samples = re.findall(r"a test uses (\S+) for it", "\n".join(answer["notes"]))
        assert [
            each
            for each in opened
            if not self._is_listed(each, answer, samples if each.address == asked.address else ())
        ] == []

    def repair_host(self, asked, host, mistake, question, *phrases, **placeholders):
        """Break a connection by a command on a host. After the fix, nothing may pass that did not pass at first."""
        self.site.reaches(*asked)
        before = self.open_connections(asked)
        host.sh(mistake)
        eventually(lambda: not asked.passes())
        self.apply(self.ask(question, *phrases, on=host), on=host, **placeholders)
        self.site.reaches(*asked)
        assert self.open_connections(asked) <= before

    def _is_listed(self, connection, answer, samples):
        """`samples` are the addresses that stand for that of the connection in the answer."""
        targets = {
            connection.address,
            *samples,
            *(machine.port for machine, own in self.watched.items() if connection.address in own),
        }
        for change in answer["changes"]:
            line = change["line"]
            is_for_pair = connection.client.port in line["senders"] and targets.intersection(line["targets"])
            is_gain = change["change"] == "gained" and change["ipv6"] == (":" in connection.address)
            if (
                is_gain
                and is_for_pair
                and not subtract(list(parse_traffic([connection.traffic])), parse_traffic([line["traffic"]]))
            ):
                return True
        return False


def assert_no_alarm(machines):
    """Neither `doctor` on any of the machines nor `problems` on the first reports anything."""
    assert machines[0].sh("pyovn problems") == ""
    for machine in machines:
        machine.sh("pyovn doctor")
