"""Compares the answers of `pyovn why` and `pyovn check` with simulated packets, in the random networks of `clouds.py`.

python -m tests.diagnostics.reach.cloud_questions 0:300 [QUESTIONS_FOR_EACH_SEED]

The answers get a description of the outside, unless PYOVN_GUESS=1 is set.
It prints each wrong answer, the number of each result, and the northbound columns and options that no cloud has set.
The last line has the totals as JSON, for `make figures`.
"""

from __future__ import annotations

import json
import os
import re
from collections import Counter
from ipaddress import ip_address
from itertools import permutations, product

from pyovn.diagnostics.engine.explain.answer import decide, explain
from pyovn.diagnostics.engine.explain.question import PacketKind, Question
from pyovn.diagnostics.engine.explain.survey import SurveyTerms, survey
from pyovn.diagnostics.engine.explain.unknown import reviewed
from pyovn.diagnostics.engine.reach.space import holds, subtract
from pyovn.diagnostics.engine.reach.traffic import CLIENT_PORT, parse_traffic
from pyovn.diagnostics.model.endpoints.groups import grouped
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, End, find_end
from pyovn.diagnostics.model.endpoints.translations import aliases, seen_from_outside
from pyovn.diagnostics.model.network import outside_model as model
from pyovn.diagnostics.model.network.addresses import is_within
from pyovn.ovsdb.row import defaults_of, table_schema, tables_of
from pyovn.packet import slot
from pyovn.packet.flow import ETH_ARP, ICMP, TCP, UDP, parse_flow
from pyovn.schemas import nb, nb_settings, sb
from pyovn.schemas.setting import settings_of
from tests.diagnostics.reach.cloud_options import PHYSICAL_ROUTER_MAC, PROBE_SOURCE, add_options
from tests.diagnostics.reach.clouds import PROVIDER, PUBLIC, PUBLIC6, ROUTER, SECOND_SUBNET, bring_up, plan_cloud
from tests.diagnostics.reach.networks import read
from tests.diagnostics.reach.runs import run_seeds
from tests.diagnostics.reach.wires import Packet, Wires
from tests.lab.networks import Machine

KINDS = (
    PacketKind(ICMP),
    *(PacketKind(TCP, CLIENT_PORT, port) for port in (80, 80, 22, 8080)),
    PacketKind(UDP, CLIENT_PORT, 53),
)
BFD_PORT = 3784
SERVER = 77
"""The last number of the addresses of the physical server on a tenant's VLAN."""
ON_VLAN = 253
"""The last number of the physical router's addresses on a tenant's VLAN."""
TRAFFIC = parse_traffic(["icmp", "tcp", "udp"])
OUTSIDE = Machine(
    "internet", "", PROVIDER, PHYSICAL_ROUTER_MAC, *(int(ip_address(each)) for each in INTERNET.addresses)
)
PHYSICAL_ROUTER = Machine("internet", "", PROVIDER, OUTSIDE.mac, *(int(ip_address(each)) for each in ROUTER))


def _tag(vlan):
    return b"\x81\x00" + vlan.to_bytes(2) if vlan else b""


def _server_on(cloud, switch):
    addresses = (int(ip_address(each)) for each in cloud.both_addresses(switch, SERVER))
    return Machine(f"server{switch}", "", switch, 0x020000070000 | switch, *addresses)


class CloudWires(Wires):
    """Extends `Wires`, which sends and receives the VMs' packets, with the physical router.

    That router answers for the internet, and has routes to the tenants' public IPv6 subnets. It has none to private
    addresses, except to the tenants' VLANs while `routes_vlans` is set. It also forwards between the two subnets of a
    provider network with DHCP. With `has_servers`, each tenant's VLAN has a physical server that is in no database.
    With `is_described`, the router forwards to every neighbor, and in some clouds also to the tenants' VLANs.
    """

    def __init__(self, lab, cloud, *, has_servers=False, is_described=False):
        super().__init__(lab, cloud)
        self.machines["internet"] = OUTSIDE
        # A load balancer with affinity drops the first packet of a client while it stores the backend.
        self.attempts = 1 + any("affinity_timeout" in command for command in cloud.commands)
        self._tag = _tag(cloud.vlan)
        self.routes_vlans = False
        self.on_vlans = {each.name: each for each in cloud.machines if each.switch in cloud.tenant_vlans}
        # The flows do not show the subnets of a disabled router, so such a cloud gets no servers.
        is_disabled = any("enabled=false" in each for each in cloud.commands if "Logical_Router " in each)
        vlans = cloud.tenant_vlans if has_servers and not is_disabled else {}
        self.servers = {_server_on(cloud, switch): _tag(vlan) for switch, vlan in vlans.items()}
        self.machines |= {
            address: server for server in self.servers for address in cloud.both_addresses(server.switch, SERVER)
        }
        self._to_wire = lab.lans["physnet"].plug(("outside", "eth0"), self._from_wire)
        self._next_hops, self._neighbors, self._interfaces, self._waiting, self._tags = (
            {},
            {},
            [],
            [],
            dict(self.servers),
        )
        for switch, gateway in cloud.ipv6_routes.items():
            subnet = int(ip_address(cloud.both_addresses(switch, 0)[1])) >> 64
            self._next_hops[subnet] = self._mac_of(OUTSIDE, int(ip_address(gateway)))
        for machine in cloud.announcing:
            self._mac_of(machine, machine.v4)
        lab.wait(0.5)
        known = [*cloud.addresses, *(str(ip_address(each.v4)) for each in cloud.machines)] if cloud.has_dhcp else []
        near = (int(ip_address(each)) for each in known if each.startswith((PUBLIC, SECOND_SUBNET)))
        self._neighbors = {address: self._mac_of(OUTSIDE, address) for address in near}
        self.is_described = is_described
        self._routed_vlans = (
            cloud.tenant_vlans if is_described and not cloud.has_public_ipv6 and len(cloud.commands) % 2 else {}
        )
        if is_described:
            self._interfaces.append(OUTSIDE)
        for switch, vlan in self._routed_vlans.items():
            addresses = (int(ip_address(each)) for each in cloud.both_addresses(switch, ON_VLAN))
            self._interfaces.append(Machine(f"router{switch}", "", switch, OUTSIDE.mac, *addresses))
            self._tags[self._interfaces[-1]] = _tag(vlan)

    def description(self):
        """The model of the outside that these wires implement."""
        cloud = self.plan
        networks = tuple(sorted({"physnet", *self.plan.racks.values()}))
        addresses = [*cloud.networks(PROVIDER, 1).split(), f"{PUBLIC}2/24", f"{SECOND_SUBNET}1/24"]
        interfaces = [model.Interface(address, name, cloud.vlan) for address in addresses for name in networks]
        for switch, vlan in self._routed_vlans.items():
            interfaces += [
                model.Interface(address, "physnet", vlan) for address in cloud.networks(switch, ON_VLAN).split()
            ]
        routes = [
            model.Route(f"{cloud.both_addresses(switch, 0)[1]}/64", via) for switch, via in cloud.ipv6_routes.items()
        ]
        return model.Outside(
            segment=(model.JoinedNetworks(networks),),
            router=(model.Router("uplink", tuple(interfaces), tuple(routes), complete=True),),
            guest=tuple(
                model.Guest(machine.name, routes=self._routes_of(machine), complete=True) for machine in cloud.machines
            ),
        )

    def _routes_of(self, machine):
        """A VM on the provider network has a route to each tenant's subnet, unless DHCP gives it the
        physical router.
        """
        if not self.is_described or machine.switch != PROVIDER:
            return ()
        ports = [command.split()[1:] for command in self.plan.commands if command.startswith("lrp-add ")]
        uplinks = {router: networks for router, name, _, *networks in ports if name == f"{router}-s{PROVIDER}"}
        routes = []
        for router, name, _, *networks in ports:
            if re.fullmatch(rf"{router}-s[^{PROVIDER}]", name):
                routes += (
                    model.Route(prefix, via.partition("/")[0]) for prefix, via in zip(networks, uplinks.get(router, ()))
                )
        return tuple(route for route in routes if ":" in route.via or not self.plan.has_dhcp)

    def _tap(self, device, data):
        for child, (parent, vlan) in self.plan.trunks.items():
            if device == parent and data[12:16] == _tag(vlan):
                device = child
                data = data[:12] + data[16:]
        super()._tap(device, data)

    def _from_wire(self, frame):
        self._heard += [
            (server, parse_flow(frame[:12] + frame[16:])) for server, tag in self._tags.items() if frame[12:16] == tag
        ]
        if frame[12:].startswith(self._tag) and (self._tag or frame[12:14] != b"\x81\x00"):
            self._heard.append((OUTSIDE, parse_flow(frame[:12] + frame[12 + len(self._tag) :])))
            if frame[:6] == OUTSIDE.mac.to_bytes(6):
                self._route(frame[12 + len(self._tag) :], self._heard[-1][1])

    def _route(self, payload, flow):
        neighbor = self._neighbors.get(flow[slot.NW_DST]) if flow[slot.ETH_TYPE] != ETH_ARP else None
        if hop := neighbor or self._next_hops.get(flow[slot.IPV6_DST] >> 64):
            self._to_wire(hop.to_bytes(6) + OUTSIDE.mac.to_bytes(6) + self._tag + payload)
        elif flow[slot.ETH_TYPE] != ETH_ARP:
            target = flow[slot.NW_DST] or flow[slot.IPV6_DST]
            for interface in self._interfaces:
                own = self._on_link_as(interface)
                if target not in (own.v4, own.v6) and (target >> 8 == own.v4 >> 8 or target >> 64 == own.v6 >> 64):
                    self._waiting.append((interface, target, payload))
        for machine in self.on_vlans.values() if self.routes_vlans else ():
            if flow[slot.ETH_TYPE] != ETH_ARP and (
                machine.v4 == flow[slot.NW_DST] or machine.v6 == flow[slot.IPV6_DST]
            ):
                self._to_wire(
                    machine.mac.to_bytes(6)
                    + OUTSIDE.mac.to_bytes(6)
                    + _tag(self.plan.tenant_vlans[machine.switch])
                    + payload
                )

    def _send(self, sender, frame, hops=4):
        """Also resolve the neighbors for which the physical router holds packets, and send those."""
        self._waiting = []
        found = super()._send(sender, frame)
        for interface, target, payload in list(self._waiting):
            if hops and (mac := self._mac_of(interface, target)):
                found += self._send(interface, mac.to_bytes(6) + OUTSIDE.mac.to_bytes(6) + payload, hops - 1)
        return found

    def _inject(self, machine, frame):
        if machine is OUTSIDE or machine in self._tags:
            self._to_wire(frame[:12] + self._tags.get(machine, self._tag) + frame[12:])
        elif machine.name in self.plan.trunks:
            parent, vlan = self.plan.trunks[machine.name]
            super()._inject(self.machines[parent], frame[:12] + _tag(vlan) + frame[12:])
        else:
            super()._inject(machine, frame)

    def _on_link_as(self, machine):
        return PHYSICAL_ROUTER if machine is OUTSIDE else machine

    def _accepts(self, machine, flow):
        if flow[slot.NW_SRC] & 0xFF == PROBE_SOURCE or flow[slot.TP_DST] == BFD_PORT:
            return False
        return machine is not OUTSIDE or OUTSIDE.v4 == flow[slot.NW_DST] or OUTSIDE.v6 == flow[slot.IPV6_DST]

    def _hops(self, sender, target):
        if sender is OUTSIDE and target >> 64 in self._next_hops:
            return filter(None, [self._next_hops[target >> 64]])
        if sender is OUTSIDE:
            return filter(
                None,
                [self._mac_of(sender, target)]
                if str(ip_address(target)).startswith((PUBLIC, PUBLIC6, SECOND_SUBNET))
                else (),
            )
        for route in self._routes_of(sender):
            if is_within(str(ip_address(target)), route.prefix):
                return filter(None, [self._mac_of(sender, int(ip_address(route.via)))])
        is_by_dhcp = self._neighbors and not target >> 32 and target >> 8 != sender.v4 >> 8
        if sender.switch == PROVIDER and (is_by_dhcp or target in (OUTSIDE.v4, OUTSIDE.v6)):
            return filter(None, [self._mac_of(sender, PHYSICAL_ROUTER.v6 if target >> 32 else PHYSICAL_ROUTER.v4)])
        return super()._hops(sender, target)


def ask(seed, count, is_wanted=lambda source, target, kind: True, *, has_servers=False, is_described=False, prepare=id):
    """Ask random reachability questions in the network for `seed`, and compare each answer with simulated packets.
    `prepare` may change the lab first.

    Returns the number of each kind of result, a line for each wrong answer, and the northbound settings that the
    network uses.
    """
    cloud = plan_cloud(seed)
    add_options(cloud)
    lab = bring_up(cloud)
    random = cloud.random
    prepare(lab)
    wires = CloudWires(lab, cloud, has_servers=has_servers, is_described=is_described)
    results = Counter()
    wrong = []
    network = read(lab, wires.description() if is_described else model.DEFAULTS)
    questions = []
    is_centralized = any("reside-on-redirect-chassis=true" in command for command in cloud.commands)
    for at, family in enumerate(("v4", "v6")[: 1 + cloud.has_ipv6]):
        ends = [
            End(each.name, each.name, network.port(each.name), (str(ip_address(getattr(each, family))),))
            for each in cloud.machines
        ]
        servers = (cloud.both_addresses(server.switch, SERVER)[at] for server in wires.servers)
        ends += [End(each, each, None, (each,)) for each in servers]
        ends.append(INTERNET._replace(addresses=INTERNET.addresses[at : at + 1]))
        targets = [*ends, *(End(each, each, None, (each,)) for each in cloud.addresses if (":" in each) == bool(at))]
        for part in survey(network, grouped(ends), grouped(targets), SurveyTerms(TRAFFIC)):
            questions += [
                (part, start, goal, kind)
                for start in part.senders
                for goal in part.targets
                if start != goal
                for kind in KINDS
            ]
    questions = [
        each for each in questions if is_wanted(each[0].senders[each[1]].key, each[0].targets[each[2]].key, each[3])
    ]
    if any("external_port_range" in command for command in cloud.commands):
        # Skip pings: SNAT with a port range changes the ICMP id, which the simulated VMs do not copy into their
        # replies.
        questions = [each for each in questions if each[3].number != ICMP]
    # Choose half of the questions from traffic that is predicted to pass, because most traffic between tenants does
    # not.
    random.shuffle(questions)
    learned = set(lab.rows(sb.FDB))
    current = network
    passing = [each for each in questions if holds(each[0].answered, _point(*each[1:]))][: count // 2]
    for part, start, goal, kind in dict.fromkeys([*passing, *questions][:count]):
        if set(lab.rows(sb.FDB)) != learned:
            # The packets of earlier questions have changed the database.
            learned = set(lab.rows(sb.FDB))
            current = read(lab, network.outside)
            current.end_number = network.end_number
        if current is not network:
            pair = (
                grouped([end._replace(port=end.port and current.port(end.key))])
                for end in (part.senders[start], part.targets[goal])
            )
            (part,) = survey(current, *pair, SurveyTerms(TRAFFIC))
        result, line = _compare(wires, current, part, (start, goal, kind))
        results[result] += 1
        if is_centralized and part.targets[goal].port is None:
            forget_macs(lab)
        wrong += [f"seed {seed}: {result}: {line}"] if result.startswith("wrong") else []
    return results, wrong, settings_in(lab)


def ask_about_servers(seed, count):
    """Like `ask`, for the traffic from or to a physical server on each tenant's VLAN."""
    return ask(seed, count, lambda *question: any(end.endswith(str(SERVER)) for end in question[:2]), has_servers=True)


def ask_by_names(seed, count):
    """Like `ask`, but name the two ends as a user does.

    The answer must be *yes* if a packet to any of the target's addresses is answered, in either family. Returns the
    number of each kind of result, and a line for each wrong answer.
    """
    cloud = plan_cloud(seed)
    lab = bring_up(cloud)
    wires = CloudWires(lab, cloud)
    network = read(lab)
    results = Counter()
    wrong = []
    names = [each.name for each in cloud.machines]
    pairs = [*permutations(names, 2), *(pair for name in names for pair in permutations((name, "internet")))]
    for source, target in cloud.random.choices(pairs, k=count):
        start = find_end(network, source)
        goal = find_end(network, target)
        kind = cloud.random.choice(KINDS)
        answer = decide(Question(network, start, goal, kind))
        addresses = [each for end in (goal, *([] if start.port else aliases(network, goal))) for each in end.addresses]
        packets = (
            Packet(int(ip_address(own)), int(ip_address(address)), kind.number, kind.source_port, kind.port)
            for address in addresses
            for own in start.family(ipv6=":" in address)
        )
        real = any(wires.exchange(wires.machines[source], each, wires.machines[target])[1] for each in packets)
        is_partial = any(note.startswith(("not always", "perhaps not always")) for note in answer.notes)
        result = "unknown" if not answer.certain else "sometimes" if is_partial else _verdict(answer.reached, real)
        results[result] += 1
        wrong += (
            [f"seed {seed}: {result}: {source} → {target} {kind}: {answer.sentence}"]
            if result.startswith("wrong")
            else []
        )
    return results, wrong


def _verdict(predicted, real):
    return f"{'' if real == predicted else 'wrong '}{'yes' if predicted else 'no'}"


def forget_macs(lab):
    """Flush the MAC tables of the provider bridges.

    Every host answers ARP for a VIP with the router's MAC address, so the bridges misdirect the router's traffic until
    the entry ages out. The answers assume a physical network that delivers correctly (docs/reference/why.md).
    """
    for node in lab.nodes:
        lab.sh(node, "ovs-appctl fdb/flush")


def settings_in(lab):
    """The northbound columns and keys that have a value in some row."""
    found = set()
    for table in tables_of(nb).values():
        for row, (column, default) in product(lab.rows(table), defaults_of(table).items()):
            if (value := getattr(row, column)) != default:
                name = f"{table_schema(table).name}.{column}"
                found |= {name, *(f"{name}:{key}" for key in value)} if isinstance(value, dict) else {name}
    return found


def all_settings():
    columns = {
        f"{table_schema(table).name}.{column}" for table in tables_of(nb).values() for column in defaults_of(table)
    }
    return columns | {
        f"{column}:{key}" for column, settings in settings_of(nb_settings).items() for key in settings.every
    }


def _point(start, goal, kind):
    return start, goal, kind.number, kind.source_port, kind.port


def _compare(wires, network, part, question):
    start = part.senders[question[0]]
    goal = part.targets[question[1]]
    kind = question[2]
    answer = explain(Question(network, start, goal, kind))
    must = holds(part.answered, _point(*question))
    if answer.pipeline and answer.reached != must:
        # `pyovn check` corrects the engine's result by the twin too.
        parts = survey(network, grouped([start]), grouped([goal]), SurveyTerms(parse_traffic([str(kind)])))
        ((part, unknown),) = reviewed(network, parts).items()
        must = holds(subtract(part.answered, [box for boxes, _ in unknown for box in boxes]), _point(*question))
    target = (seen_from_outside(network, goal) if start.key == INTERNET.key else goal).addresses[0]
    packet = Packet(
        int(ip_address(start.addresses[0])), int(ip_address(target)), kind.number, kind.source_port, kind.port
    )

    def is_answered():
        return any(
            wires.exchange(wires.machines[start.key], packet, wires.machines.get(goal.key))[1]
            for _ in range(wires.attempts)
        )

    real = is_answered()
    line = f"{start.key} → {goal.key} ({target}) {kind}: {answer.sentence}"
    if not answer.certain:
        return "wrong yes of must" if must and not real and not answer.reached else "unknown", line
    # Connect twice: until the physical switch has learned a VM's MAC address, it floods the frames for it, and
    # conntrack on the gateway's host then accepts a reply that it drops in every later connection.
    if not answer.reached and real and wires.on_vlans:
        real = is_answered()
    if not answer.reached and not real and goal.key in wires.on_vlans and not wires.is_described:
        # The databases do not show whether the physical router is on the target's VLAN, so a *no* must be right in both
        # cases.
        wires.routes_vlans = True
        real = is_answered() and is_answered()
        wires.routes_vlans = False
    if answer.reached != must:
        return f"wrong: must says {must}, packets {real}", line
    if must and holds(part.at_risk, _point(*question)):
        return "sometimes", line
    return _verdict(must, real), line


def scores(results):
    not_compared = {name: results[name] for name in ("unknown", "sometimes")}
    wrong = sum(count for name, count in results.items() if name.startswith("wrong"))
    return {"compared": results.total() - sum(not_compared.values()), "wrong": wrong, **not_compared}


def main():
    unset = all_settings()
    totals = Counter()

    def compare(seed, count):
        results, wrong, used = ask(seed, count, is_described="PYOVN_GUESS" not in os.environ)
        unset.difference_update(used)
        totals.update(results)
        return results, wrong

    status = run_seeds(compare, 200, "questions")
    print("never set:", *sorted(unset))
    print(json.dumps(scores(totals)))
    return status


if __name__ == "__main__":
    raise SystemExit(main())
