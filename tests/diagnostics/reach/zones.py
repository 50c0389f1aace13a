"""Compares the answers of `pyovn why` and `pyovn check` with simulated packets, in random clouds with several
availability zones.

python -m tests.diagnostics.reach.zones 0:100 [QUESTIONS_FOR_EACH_SEED]

`ovn-ic` joins the zones by the transit switch s7. Each question is asked twice: with the databases of all zones, and in
the zones of its two ends, each by itself.
"""

from __future__ import annotations

import re
from collections import Counter
from contextlib import closing
from dataclasses import replace
from functools import cached_property, partial
from ipaddress import ip_address
from itertools import product
from random import Random

from pyovn.cli.answers.apply_fixes import apply_fixes
from pyovn.commands.questions import NO, YES
from pyovn.diagnostics.engine.explain.from_words import answer_to
from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.diagnostics.model.network.outside_model import DEFAULTS
from pyovn.diagnostics.model.zones.source import LoadedSource
from pyovn.diagnostics.tools.across_zones.answer import answer_across
from pyovn.diagnostics.tools.across_zones.network import Zones
from pyovn.diagnostics.tools.policy.expectations import OK, check, parse_expectations
from pyovn.logical.tables import Table
from pyovn.ovsdb.client.local import Local
from pyovn.packet.flow import ICMP
from pyovn.schemas import nb, sb
from tests.diagnostics.reach import clouds
from tests.diagnostics.reach.cloud_options import add_options
from tests.diagnostics.reach.cloud_questions import KINDS, OUTSIDE, CloudWires
from tests.diagnostics.reach.clouds import HOSTS, PROVIDER, PUBLIC, Cloud
from tests.diagnostics.reach.runs import run_seeds
from tests.diagnostics.reach.wires import Packet

TRANSIT = 7


def _zone(cloud, hosts):
    """A plan with its own commands and VMs. It shares everything else with `cloud`."""
    return replace(cloud, hosts=hosts, commands=[], machines=[])


def kubernetes(cloud):
    """A zone for each node, with static routes to the pods and gateway routers of the others, as in ovn-kubernetes."""
    zones = [_zone(cloud, (host,)) for host in HOSTS]
    families = 1 + cloud.has_ipv6
    for number, zone in enumerate(zones, 1):
        clouds.kubernetes_nodes(zone)
        zone.run(f"lrp-add cluster transit{number} 02:00:00:02:07:0{number} {cloud.networks(TRANSIT, number)}")
        zone.run(f"lsp-add-router-port s{TRANSIT} to-node{number} transit{number}")
        # ovn-ic announces only the ports that have a host.
        zone.run(f"lrp-set-gateway-chassis transit{number} {zone.hosts[0]}")
        for other in sorted({1, 2, 3} - {number}):
            subnets = (f"10.0.{other}.0/24", f"fd00:{other}::/64")[:families]
            for subnet, join, hop in zip(
                subnets, cloud.both_addresses(8, 10 + other), cloud.both_addresses(TRANSIT, other)
            ):
                zone.run(f"lr-route-add cluster {subnet} {hop}", f"lr-route-add cluster {join} {hop}")
    shared = replace(cloud, commands=[], machines=[machine for zone in zones for machine in zone.machines])
    clouds.services(shared)
    for number, zone in enumerate(zones, 1):
        of_other_node = re.compile(rf"(?:-lb-add s|-lb-add gr|nodeport)(?!{number})\d")
        zone.run(*(command for command in shared.commands if not of_other_node.search(command)))
        clouds.network_policies(zone)
    _egress_ip(*zones[:2])
    return zones


def _egress_ip(first, second):
    """A pod of the first node reaches the outside through the second one."""
    match = "'ip4.src == 10.0.1.10 && ip4.dst != 10.0.0.0/16'"
    first.run(f"lr-policy-add cluster 100 {match} reroute 10.0.{TRANSIT}.2")
    second.run(f"lr-policy-add cluster 100 {match} reroute 10.0.8.12", f"lr-nat-add gr2 snat {PUBLIC}77 10.0.1.10")


def neutron(cloud):
    """Two sites on one provider network. Each has a tenant whose router learns the other's routes from `ovn-ic`."""
    zones = [_zone(cloud, HOSTS[:2]), _zone(cloud, HOSTS[2:])]
    for tenant, zone in enumerate(zones, 1):
        zone.run(f"ls-add s{PROVIDER}")
        zone.add_localnet(f"s{PROVIDER}", cloud.vlan)
        clouds.neutron_tenant(zone, tenant, is_distributed=False)
        clouds.security_groups(zone)
        port = zone.attach(f"r{tenant}", TRANSIT, tenant)
        zone.run(f"lrp-set-gateway-chassis {port} {cloud.random.choice(zone.hosts)}")
        zone.run("set NB_Global . options:ic-route-adv=true options:ic-route-learn=true")
        zone.run(f"set NB_Global . options:ic-route-denylist='\"{PUBLIC}0/24,{clouds.PUBLIC6}/64\"'")
    return zones


def plan_zones(seed):
    """Plan the random cloud for a seed. Returns the whole, and each of its zones."""
    cloud = Cloud(Random(seed))
    cloud.vlan, cloud.has_ipv6 = cloud.random.choice((0, 0, 100)), cloud.chance()
    zones = (kubernetes, neutron)[seed % 2](cloud)
    for zone in zones:
        add_options(zone)
        cloud.commands += zone.commands
        cloud.machines += zone.machines
    for settings in cloud.settings.values():
        settings += ["ovn-encap-type=geneve", "ovn-bridge-mappings=physnet:br-ex", "ovn-is-interconn=true"]
    return cloud, zones


def bring_up(zones):
    lab = clouds.start_hosts(zones)
    lab.must(
        HOSTS[0], "ovn-ctl --db-ic-nb-create-insecure-remote=yes --db-ic-sb-create-insecure-remote=yes start_ic_ovsdb"
    )
    for central in (zone.hosts[0] for zone in zones):
        lab.must(central, f"ovn-nbctl set NB_Global . name=zone-{central}")
        lab.must(central, f"ovn-ctl start_ic --ovn-ic-nb-db=tcp:{HOSTS[0]}:6645 --ovn-ic-sb-db=tcp:{HOSTS[0]}:6646")
    lab.must(HOSTS[0], f"ovn-ic-nbctl ts-add s{TRANSIT}")
    lab.wait(1)
    clouds.commit(lab, zones)
    return lab


def _answer(lab, zone, question):
    """What a zone says: `yes`, `yes so far` if the path ends in another zone, `no`, or `unknown`.

    Also returns the first line.
    """
    why = lab.sh(zone.hosts[0], f"pyovn why --no-preview {question}")
    must = lab.sh(zone.hosts[0], f"echo must {question} | pyovn check -")
    line = (why.out or why.err).partition("\n")[0]
    if must.status == YES:
        return (
            "wrong: must holds" if why.status == NO else "yes so far" if "availability zone" in must.out else "yes",
            line,
        )
    return "no" if why.status == NO else "unknown", line


class AllZones:
    """A copy of the databases of all zones."""

    def __init__(self, lab, centrals):
        sources = []
        for host, module in product(centrals, (nb, sb)):
            database = (
                lab.nodes[host]
                .reach(f"unix:/var/run/ovn/ovn{module.__name__[-2:]}_db.sock", module.SCHEMA)
                .named(module.SCHEMA)
            )
            with closing(Local(database)) as store:
                sources.append(
                    LoadedSource(f"{host}-{module.SCHEMA}", module.SCHEMA, scratch(module, store.take_changes()))
                )
        self._zones = Zones(sources, print, lambda text: None)

    @cached_property
    def _whole(self):
        return self._zones.network()

    def why(self, words, outside=DEFAULTS):
        """The untested answer, for which only the necessary zones are loaded."""
        network = self._zones.network_for(
            words[:2], lambda some: answer_to(some, words, ["no-hosts"], ()), on_hosts=True, outside=outside
        )
        return answer_across(network, words, ["no-preview"], apply_fixes)

    def compare(self, question, arrives, is_answered, retry):
        """The result for a question, given the fate of real packets, and a description.

        `retry` tries other source ports, which choose other backends.
        """
        words = question.split()
        why = self.why(words)
        must, never = (
            check(self._whole, line, True) for line in parse_expectations("-", f"must {question}\nnever {question}")
        )
        line = f"{question}: {why.verdict.name}, {why.sentence}; must is {must.result}, never is {never.result}"
        if why.incomplete or must.incomplete:
            return "wrong: half a path", line
        if (never.result == OK and arrives) or (must.result == OK and not is_answered):
            return "wrong check", line
        if why.verdict is not answer_across(self._whole, words, ["no-preview"], apply_fixes).verdict:
            return "wrong: all zones give another verdict", line
        if not why.certain:
            return "unknown together", line
        is_answered = is_answered or (why.reached and why.always is False and retry())
        result = (
            f"{'yes' if why.reached else 'no'} "
            f"{'across zones' if len({hop.zone for hop in why.way} - {''}) > 1 else 'together'}"
        )
        return result if why.reached == is_answered else f"wrong {result}", line


def _text(machine, *, ipv6):
    return str(ip_address(machine.v6 if ipv6 else machine.v4))


def _has_address(zone, address):
    """Whether a zone's own rows have a VIP, a NAT address or a router's address."""
    return any(re.search(rf"(?<![\w.:]){re.escape(address)}(?![\d.])", command) for command in zone.commands)


def _is_fair(zone, sender, receiver, address):
    """Whether the assumptions of the analysis hold.

    Without SNAT, another zone's router replies by the transit switch instead of the physical network.
    """
    return (
        receiver is not sender
        if receiver
        else _has_address(zone, address) or any(" snat " in each for each in zone.commands)
    )


def _compare(wires, zones, together, question):
    """The results for one question, each with its description."""
    sender, (receiver, address), kind = question
    source = _text(sender, ipv6=":" in address)
    packet = Packet(int(ip_address(source)), int(ip_address(address)), kind.number, kind.source_port, kind.port)
    fates = [wires.exchange(sender, packet, receiver) for _ in range(wires.attempts)]
    arrives = any(fate[0] for fate in fates)
    real = any(fate[1] for fate in fates)
    retry = partial(_is_sometimes_answered, wires, sender, packet, receiver)
    return _one_by_one(wires, zones, *question, real=real), together.compare(
        f"{source} {address} {kind}", arrives, real, retry
    )


def _is_sometimes_answered(wires, sender, packet, receiver):
    """Try other source ports. Remove the learned flows of `affinity_timeout` first, which would keep the backend."""
    for step in range(1, 40):
        for host in HOSTS:
            wires.network.must(host, f"ovs-ofctl -O OpenFlow15 del-flows br-int table={Table.CHECK_LB_AFFINITY:d}")
        other = packet._replace(source_port=packet.source_port + step)
        if any(wires.exchange(sender, other, receiver)[1] for _ in range(wires.attempts)):
            return True
    return False


def _one_by_one(wires, zones, sender, target, kind, *, real):
    """The result of asking single zones. `target` is a VM or the internet with an address, or None with an address."""
    receiver, address = target
    home = {machine.name: zone for zone in zones for machine in zone.machines}
    source = _text(sender, ipv6=":" in address)
    asked = [home[each.name] for each in (sender, receiver) if each and each.name in home]
    asked = asked or [zone for zone in zones if _has_address(zone, address)][:1]
    answers = [
        _answer(wires.network, zone, f"{source} {address} {kind}")
        for zone in zones
        if any(zone is each for each in asked)
    ]
    said = {word for word, _ in answers}
    line = f"{source} → {address} {kind}: {answers}"
    if "wrong: must holds" in said or ("no" in said and real):
        return "wrong no", line
    if "no" in said or "unknown" in said:
        return "no" if "no" in said else "unknown", line
    is_complete = len(answers) == 2 or (said == {"yes"} and (receiver is not None or _has_address(asked[0], address)))
    return "yes" if real else "wrong yes" if is_complete else "lost in another zone", line


def ask(seed, count, is_wanted=lambda sender, address, kind: True):
    """Ask random questions in the cloud for `seed`.

    Returns the number of each kind of result, and a line for each wrong answer.
    """
    cloud, zones = plan_zones(seed)
    wires = CloudWires(bring_up(zones), cloud)
    results = Counter()
    wrong = []
    machines = [*cloud.machines, OUTSIDE]
    together = AllZones(wires.network, [zone.hosts[0] for zone in zones])
    targets = [(each, _text(each, ipv6=ipv6)) for each in machines for ipv6 in (False, True)[: 1 + cloud.has_ipv6]]
    targets += [(None, address) for address in cloud.addresses]
    pairs = [
        (sender, end) for zone in zones for sender in zone.machines for end in targets if _is_fair(zone, sender, *end)
    ]
    pairs += [(OUTSIDE, (None, address)) for address in cloud.addresses if address.startswith(PUBLIC)]
    # Skip pings if SNAT has a port range. That changes the ICMP id, which the simulated VMs do not copy into their
    # replies.
    has_port_range = any("external_port_range" in command for command in cloud.commands)
    kinds = [kind for kind in KINDS if kind.number != ICMP or not has_port_range]
    questions = [
        (sender, target, kind) for sender, target in pairs for kind in kinds if is_wanted(sender, target[1], kind)
    ]
    for question in cloud.random.choices(questions, k=count):
        for result, line in _compare(wires, zones, together, question):
            results[result] += 1
            wrong += [f"seed {seed}: {result}: {line}"] if result.startswith("wrong") else []
    return results, wrong


if __name__ == "__main__":
    raise SystemExit(run_seeds(ask, 100, "answers"))
