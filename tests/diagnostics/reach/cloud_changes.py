"""Makes random changes with `ovn-nbctl --check` in the random networks of `clouds.py`, and tests the result with
simulated packets.

python -m tests.diagnostics.reach.cloud_changes 0:100 [CHANGES_FOR_EACH_SEED]

A committed change must not break an expectation. Some refused changes are then made anyway, and `pyovn why` must notice
their effects.
"""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import replace
from ipaddress import ip_address
from shlex import quote

from pyovn.commands.questions import NO, YES
from pyovn.packet.flow import ICMP
from tests.diagnostics.reach import cloud_options
from tests.diagnostics.reach.cloud_questions import KINDS, OUTSIDE, CloudWires, forget_macs
from tests.diagnostics.reach.clouds import HOSTS, PUBLIC, ROUTER, bring_up, plan_cloud
from tests.diagnostics.reach.runs import run_seeds
from tests.diagnostics.reach.wires import Packet

MEMBERS = {
    "Logical_Router": "nat static_routes policies load_balancer ports",
    "Logical_Switch": "acls load_balancer ports",
    "Logical_Router_Port": "gateway_chassis ha_chassis_group",
    "Port_Group": "acls ports",
}
"""The columns from which a change removes a row, or to which it adds another row's member."""
RULES = {
    "NAT": ("Logical_Router nat", "type external_ip logical_ip logical_port external_mac"),
    "Logical_Router_Static_Route": ("Logical_Router static_routes", "ip_prefix nexthop output_port policy"),
    "Logical_Router_Policy": ("Logical_Router policies", "priority match action nexthops"),
    "Load_Balancer": ("Logical_Router load_balancer", "vips protocol options"),
    "ACL": ("Port_Group acls", "direction priority match action tier options"),
}
"""The tables whose rows a change edits or copies, each with the column that holds them and with their own columns."""
PORTS = {
    "Logical_Switch_Port": "addresses port_security options type tag_request",
    "Logical_Router_Port": "mac networks options",
    "Logical_Router": "options",
    "Gateway_Chassis": "chassis_name priority",
}
"""Further columns that a change edits. These may need something of the VMs and hosts, which do not adapt, so they are
never forced.
"""
DELETIONS = {
    "lb-del": "Load_Balancer",
    "lr-del": "Logical_Router",
    "lrp-del": "Logical_Router_Port",
    "lsp-del": "Logical_Switch_Port",
}
ADDRESS = re.compile(r"\d+\.\d+\.\d+\.\d+")
FEATURES = [
    each
    for each in cloud_options.FEATURES
    if each.__name__ not in ("dynamic_addresses", "trunk", "virtual_port", "health_check")
]
EXPECTATIONS = {"must": 8, "never": 3}
"""The greatest number of lines of each kind."""


class Changes:
    """Makes up commands for `ovn-nbctl` that an operator might run by mistake. Most take a value from another row."""

    def __init__(self, lab, cloud):
        self.lab = lab
        self.cloud = cloud
        self.choice = cloud.random.choice

    def _read(self, command):
        return self.lab.must(HOSTS[0], f"ovn-nbctl {command}").strip()

    def _row(self, table):
        return self.choice(sorted(self._read(f"--bare --columns=_uuid list {table}").split()))

    def _value(self, table, row, column):
        return f"{column}={quote(self._read(f'get {table} {row} {column}'))}"

    def member(self):
        table = self.choice(list(MEMBERS))
        column = self.choice(MEMBERS[table].split())
        row = self._row(table)
        member = self.choice(self._read(f"--bare --columns={column} list {table} {row}").split())
        is_shared = column in ("acls", "load_balancer") or table == "Port_Group"
        return (
            f"add {table} {self._row(table)} {column} {member}"
            if is_shared and self.cloud.chance()
            else f"remove {table} {row} {column} {member}"
        )

    def _edit(self, table, columns):
        return f"set {table} {self._row(table)} {self._value(table, self._row(table), self.choice(columns.split()))}"

    def rule(self):
        table = self.choice(list(RULES))
        return self._edit(table, RULES[table][1])

    def port(self):
        return self._edit(*self.choice(list(PORTS.items())))

    def copy(self):
        """Add a copy of a rule in which one column differs."""
        table = self.choice(list(RULES))
        owner, holding = RULES[table][0].split()
        columns = RULES[table][1].split()
        row = self._row(table)
        other = self._row(table)
        differing = self.choice(columns)
        values = " ".join(self._value(table, other if column == differing else row, column) for column in columns)
        holder = self.choice(self._read(f"--bare --columns=_uuid find {owner} '{holding}{{>=}}{row}'").split())
        return f"--id=@copy create {table} {values} -- add {owner} {holder} {holding} @copy"

    def typo(self):
        """Change an address in a rule: to another address of the cloud, or in one number."""
        table = self.choice(list(RULES))
        row = self._row(table)
        column = self.choice(RULES[table][1].split())
        value = self._value(table, row, column)
        address = self.choice(ADDRESS.findall(value))
        numbers = address.split(".")
        at = self.choice(range(4))
        mistyped = ".".join([*numbers[:at], str(int(numbers[at]) ^ 1), *numbers[at + 1 :]])
        return f"set {table} {row} {value.replace(address, self.choice((mistyped, self._address())), 1)}"

    def _address(self):
        known = [*self.cloud.addresses, *(str(ip_address(each.v4)) for each in self.cloud.machines), ROUTER[0]]
        return self.choice([each for each in known if ":" not in each])

    def reuse(self):
        """Add a port, a NAT rule, a VIP or a route with an address that is in use."""
        router = self._row("Logical_Router")
        switch = self._row("Logical_Switch")
        name = f"new{self.cloud.random.getrandbits(24)}"
        one = self._address()
        other = self._address()
        mac = f"02:00:00:77:00:{self.choice(range(256)):02x}"
        holder = self.choice((f"lr-lb-add {router}", f"ls-lb-add {switch}"))
        return self.choice(
            (
                (
                    f"lsp-add {switch} {name} "
                    f"-- lsp-set-addresses {name} {self.choice((quote(f'{mac} {one}'), 'unknown'))}"
                ),
                f"lrp-add {router} {name} {mac} {one}/24 -- lsp-add-router-port {switch} {name}-side {name}",
                f"lr-nat-add {router} {self.choice(('snat', 'dnat', 'dnat_and_snat'))} {one} {other}",
                f"lb-add {name} {self.choice((f'{one} {other}', f'{one}:80 {other}:80'))} -- {holder} {name}",
                f"lr-route-add {router} {one} {other}",
            )
        )

    def deletion(self):
        command, table = self.choice(list(DELETIONS.items()))
        return f"{command} {self._row(table)}"

    def option(self):
        kind, settings = self.choice(list(cloud_options.OPTIONS.items()))
        name = "." if kind == "NB_Global" else self.choice(cloud_options.planned(self.cloud, cloud_options.NAMES[kind]))
        return f"set {kind if kind[0].isupper() else 'Logical_Switch_Port'} {name} {self.choice(settings.split())}"

    def feature(self):
        scratch = replace(self.cloud, commands=list(self.cloud.commands))
        self.choice(FEATURES)(scratch)
        return " -- ".join(scratch.commands[len(self.cloud.commands) :])

    def next(self):
        """A random command that `ovn-nbctl` accepts, and whether it may be forced."""
        while True:
            kind = self.choice(
                (
                    self.member,
                    self.rule,
                    self.port,
                    self.copy,
                    self.typo,
                    self.reuse,
                    self.deletion,
                    self.option,
                    self.feature,
                )
            )
            try:
                command = kind()
            except IndexError:
                # The table or column is empty.
                continue
            if command and not self.lab.sh(HOSTS[0], f"ovn-nbctl --dry-run {command}").status:
                return command, kind not in (self.port, self.reuse, self.deletion)


def _passes(wires, connection):
    """Whether a connection's first packet arrives, and whether it is answered."""
    sender, receiver, address, kind = connection
    packet = Packet(
        sender.v6 if ":" in address else sender.v4, int(ip_address(address)), kind.number, kind.source_port, kind.port
    )
    forget_macs(wires.network)
    result = wires.exchange(sender, packet, receiver)
    # Try again, because a load balancer with affinity drops the first packet of a client.
    return result if all(result) else max(result, wires.exchange(sender, packet, receiver))


def _words(connection):
    sender, receiver, address, kind = connection
    own = ip_address(sender.v6 if ":" in address else sender.v4)
    source = own if sender is OUTSIDE else f"{sender.name}@{own}"
    return f"{source} {f'{receiver.name}@{address}' if receiver and receiver is not OUTSIDE else address} {kind}"


def _connections(cloud):
    """All senders with their receivers, addresses and traffic, in random order.

    The receiver of a VIP or NAT address is None.
    """
    machines = [*cloud.machines, OUTSIDE]
    targets = [(each, str(ip_address(ip))) for each in machines for ip in (each.v4, each.v6)[: 1 + cloud.has_ipv6]]
    targets += [(None, address) for address in cloud.addresses] * 3
    pairs = [(sender, *target) for sender in cloud.machines for target in targets if target[0] is not sender]
    pairs += [(OUTSIDE, None, address) for address in cloud.addresses if address.startswith(PUBLIC)] * len(
        cloud.machines
    )
    # Leave out pings, because SNAT with a port range changes their id, which the simulated VMs do not copy into their
    # replies.
    connections = [(*pair, kind) for pair in pairs for kind in KINDS if kind.number != ICMP]
    return cloud.random.sample(connections, len(connections))


def _expect(wires, cloud):
    """Write an expectations file with lines that hold, and return them, each with its connection."""
    lab = wires.network
    lines = {word: {} for word in EXPECTATIONS}
    for connection in _connections(cloud)[:60]:
        for word, found in lines.items():
            line = f"{word} {_words(connection)}"
            if (
                len(found) < EXPECTATIONS[word]
                and lab.sh(HOSTS[0], f"echo {line} | pyovn check --well-behaved -").status == YES
            ):
                found |= {line: connection} if _holds(wires, line, connection) else {}
    chosen = lines["must"] | lines["never"]
    lab.must(HOSTS[0], f"printf '%s\\n' {' '.join(map(quote, chosen))} > expected")
    return chosen


def _holds(wires, line, connection):
    arrives, is_answered = _passes(wires, connection)
    return is_answered if line.startswith("must") else not arrives


def _wrong_answers(wires, connections):
    for connection in connections:
        why = wires.network.sh(HOSTS[0], f"pyovn why --no-preview {_words(connection)}")
        # The analysis assumes that a machine outside has an address whose NAT rule or load balancer is gone.
        is_assumed = connection[1] is None and re.search(r"path: .*→ network [^→\n]*\n", why.out)
        is_definite = why.status in (YES, NO) and "not always" not in why.out and not is_assumed
        if is_definite and (why.status == YES) != _passes(wires, connection)[1]:
            yield f"{_words(connection)}: {why.out.splitlines()[0]}"


def change(seed, count):
    """Make random changes in the network for `seed`.

    Returns the number of each kind of result, and a line for each wrong one.
    """
    cloud = plan_cloud(seed)
    lab = bring_up(cloud)
    wires = CloudWires(lab, cloud)
    changes = Changes(lab, cloud)
    results = Counter()
    wrong = []
    made = []
    lines = _expect(wires, cloud)
    while lines and results.total() < count and not wrong:
        command, may_force = changes.next()
        is_refused = lab.sh(HOSTS[0], f"ovn-nbctl --check=expected --well-behaved {command}").status
        is_forced = is_refused and may_force and cloud.chance() and not lab.sh(HOSTS[0], f"ovn-nbctl {command}").status
        results["forced" if is_forced else "refused" if is_refused else "committed"] += 1
        if is_refused and not is_forced:
            continue
        made.append(command)
        # Wait for the BFD sessions and the gateways.
        lab.wait(4)
        faults = (
            _wrong_answers(wires, lines.values())
            if is_forced
            else (line for line in lines if not _holds(wires, line, lines[line]))
        )
        wrong += [
            f"seed {seed}: {'wrong answer' if is_forced else 'broken'}: {fault}, after {made}" for fault in faults
        ][:1]
        lines = _expect(wires, cloud) if is_forced else lines
    return results, wrong


if __name__ == "__main__":
    raise SystemExit(run_seeds(change, 20, "changes"))
