"""Histories of three gateways under link faults, power cuts, pauses, restarts, drains, partitions and a lost database.
The first gateway also runs a VM.

Each history runs in two labs: with the settings that turn yielding, the hot standby and fast BFD off, and with the
defaults. For an odd seed, one gateway has these features off in both. The invariants:

- A path that works without the features works with them, and loses only the brief time of the moves meanwhile.
- If all gateways have the features, one has failed uplinks, and nothing else is wrong, every path works.
- After the repair, inbound traffic works before any outbound packet has shown the physical network the way.
- The ports do not keep moving, and in the end they are back on the preferred gateways.
"""

import sys
from dataclasses import dataclass, field
from functools import partial
from random import Random

from tests.controller.gateway.site import (
    CARDS,
    DRAIN,
    EAST_WEST,
    HAIRPIN,
    INBOUND,
    OFF,
    OUT,
    OWN_OUT,
    SECOND_INBOUND,
    SECOND_OUT,
    Site,
)
from tests.histories.seeds import Broken, Histories

GATEWAYS = ("gw1", "gw2", "gw3")
INBOUND_PATHS = (INBOUND, SECOND_INBOUND)
PATHS = (*INBOUND_PATHS, OUT, HAIRPIN, SECOND_OUT)
OWN_PATHS = (OWN_OUT, EAST_WEST)
"""The paths from the VM on gw1."""
PORTS = ("cr-r1-outside", "cr-r2-pub")
ABSENCES = ("power", "pause", "cut off")
STEPS = 14
STEP_S = 9
BRIEF_S = 5.0
"""The loss that the settings may add in one step: the time in which a failure of the successor is noticed."""
STABLE_S = 40


def draw(random):
    steps = []
    for _ in range(STEPS):
        gateway = random.choice(GATEWAYS)
        network = random.choice(list(CARDS))
        choices = {
            ("carrier", gateway, network): 5,
            ("silence", gateway, network): 3,
            ("blip", gateway, network): 1,
            ("next hop", network): 1,
            ("power", gateway): 3,
            ("pause", gateway): 3,
            ("busy", gateway): 1,
            ("restart", gateway, "ovn-controller"): 2,
            ("restart", gateway, "ovs-vswitchd"): 1,
            ("drain", gateway): 4,
            ("database",): 1,
            ("partition", *sorted(random.sample((*GATEWAYS, "c2"), 2))): 2,
            ("cut off", gateway): 1,
            ("repair",): 2,
            ("wait",): 2,
        }
        steps.append(list(random.choices(list(choices), list(choices.values()))[0]))
    return steps


@dataclass
class Cloud:
    """One lab, and the faults that it has now. Most steps begin a fault, or end it if it exists."""

    site: Site
    has_settings: bool
    cold: str | None
    """The gateway that has the features off."""
    faults: set = field(default_factory=set)

    def take(self, step):
        net = self.site.net
        match step:
            case ["repair"]:
                self.repair()
            case ["wait"]:
                pass
            case ["silence", self.cold, _]:
                # Without probes, nobody could know that a drain moves the routers to a dead uplink.
                pass
            case ["partition", *_]:
                self._toggle(tuple(step))
            case [kind, gateway, *_] if self.absence(gateway) not in (None, kind):
                pass
            case ["busy", gateway]:
                net.nodes[gateway].ovn_controller.freeze()
                net.wait(3)
                net.nodes[gateway].ovn_controller.freeze(frozen=False)
            case ["blip", gateway, network]:
                if ("carrier", gateway, network) not in self.faults:
                    self.site.link("down", gateway, network=network)
                    net.wait(0.1)
                    self.site.link("up", gateway, network=network)
            case ["restart", gateway, daemon]:
                net.stop(gateway, daemon)
                net.wait(1)
                net.start(gateway, daemon)
            case _:
                self._toggle(tuple(step))

    def absence(self, gateway):
        """The kind of fault that keeps a gateway from doing anything, if it has one."""
        return next((kind for kind in ABSENCES if (kind, gateway) in self.faults), None)

    def repair(self):
        for fault in sorted(self.faults, key=lambda fault: (fault[0] not in ABSENCES, fault)):
            self._toggle(fault)

    def _toggle(self, fault):
        self.faults ^= {fault}
        self._apply(fault, begins=fault in self.faults)

    def _apply(self, fault, *, begins):
        site = self.site
        match fault:
            case ["carrier", gateway, network]:
                site.link("down" if begins else "up", gateway, network=network)
            case ["silence", gateway, network]:
                (site.silence if begins else site.unsilence)(gateway, network)
            case ["next hop", network]:
                site.net.cable(network, "down" if begins else "up")
            case ["power", gateway] if begins:
                site.net.stop(gateway)
            case ["power", gateway]:
                site.net.start(gateway)
                for lasting in sorted(self.faults):
                    if lasting[0] in ("carrier", "silence") and lasting[1] == gateway:
                        self._apply(lasting, begins=True)
            case ["pause", gateway]:
                # The switch wakes first, so the controller may miss that the sessions were down.
                node = site.net.nodes[gateway]
                site.net.cable(gateway, "down" if begins else "up")
                node.vswitchd.freeze(frozen=begins)
                site.net.wait(0 if begins else 1.5)
                node.ovn_controller.freeze(frozen=begins)
            case ["drain", gateway] if self.has_settings:
                site.set(DRAIN if begins else DRAIN.replace("true", "false"), gateway)
            case ["partition", *hosts]:
                pair = frozenset(site.net.nodes[host].address for host in hosts)
                (site.net.underlay.cut.add if begins else site.net.underlay.cut.discard)(pair)
            case ["cut off", gateway]:
                site.net.cable(gateway, "down" if begins else "up")
            case ["database"]:
                site.net.cable(site.central, "down" if begins else "up")


def build(seed, *, has_settings):
    random = Random(seed)
    site = Site(*(() if has_settings else OFF), hosts=("c1", "c2", *GATEWAYS), far="c2", db1="c2")
    site.add_second_router(*random.sample(GATEWAYS, random.choice((2, 3))))
    site.nbctl(f"lr-route-add r2 0.0.0.0/0 {SECOND_OUT.address}")
    cold = random.choice(GATEWAYS) if seed % 2 else None
    for setting in OFF if cold else ():
        site.set(setting, cold)
    site.settle()
    site.pings_a_second = 2
    return Cloud(site, has_settings, cold)


def has_only_one_failed_gateway(faults):
    return all(fault[0] in ("carrier", "silence") for fault in faults) and len({fault[1] for fault in faults}) <= 1


def play(seed, steps):
    plain = build(seed, has_settings=False)
    yielding = build(seed, has_settings=True)
    preferred = [plain.site.holder(port) for port in PORTS]

    for number, step in enumerate(steps):
        seconds = STABLE_S if step == ["wait"] else STEP_S
        # Outbound packets would hide a missing announcement, so every other step has none.
        paths = INBOUND_PATHS if number % 2 else PATHS
        if paths == PATHS and not plain.absence("gw1") and step[0] not in ABSENCES:
            paths += OWN_PATHS
        during = [cloud.site.lost(seconds, partial(cloud.take, step), *paths) for cloud in (plain, yielding)]
        after = [cloud.site.lost(1, None, *paths) for cloud in (plain, yielding)]
        place = f"step {number}, with the faults {sorted(plain.faults)}"
        for path, without, with_settings in zip(paths, *after):
            if with_settings == 1 and without < 1:
                raise Broken("a working path fails", path, place)
            if with_settings == 1 and not plain.cold and has_only_one_failed_gateway(plain.faults):
                raise Broken("a standby is not used", path, place)
        for path, without, with_settings in zip(paths, *during):
            if with_settings > without + BRIEF_S:
                raise Broken("a move takes too long", path, without, with_settings, place)

    _check_rest(yielding)
    yielding.repair()
    yielding.site.net.wait(STABLE_S + 10)
    holders = [yielding.site.holder(port) for port in PORTS]
    if holders != preferred:
        raise Broken("the ports do not return", holders, preferred)
    for paths in (INBOUND_PATHS, PATHS + OWN_PATHS):
        if any(losses := yielding.site.lost(1, None, *paths)):
            raise Broken("a path stays dead after the repair", paths, losses)


def _check_rest(cloud):
    running = [gateway for gateway in GATEWAYS if not cloud.absence(gateway)]

    def changes():
        return sum(cloud.site.log(gateway).count("|binding|") for gateway in running)

    cloud.site.net.wait(150)
    before = changes()
    cloud.site.net.wait(STABLE_S)
    if changes() != before:
        raise Broken("the ports keep moving", sorted(cloud.faults))


HISTORIES = Histories("tests.histories.gateways", draw, play)

if __name__ == "__main__":
    sys.exit(HISTORIES.main())
