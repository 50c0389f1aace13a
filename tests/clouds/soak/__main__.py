"""Runs a cloud under constant traffic and changes, and causes one fault after the other.

It fails on a forbidden packet, a traceback, a broken connection, an outage beyond its fault's bound, a change without
effect, a router that moves although no gateway has a fault, a false alarm of `pyovn doctor`, flows that differ from
those after a fresh start, and a daemon that keeps growing. Its files stay in build/clouds/soak.

The last line of a complete run has the outages as JSON, for `make figures`.
"""

import argparse
import contextlib
import json
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import cycle
from pathlib import Path
from random import Random

from tests.clouds.site import isolated_site
from tests.clouds.soak import checks
from tests.clouds.soak.churn import Churn
from tests.clouds.soak.cloud import FORBIDDEN_PORT, Cloud
from tests.clouds.soak.faults import (
    FAULTS,
    FAULTS_OF_OURS,
    FAULTS_OF_UPSTREAM,
    OUT_S,
    UNNOTICED_S,
    swap_with,
    upgrade_from,
)
from tests.clouds.soak.growth import Growth
from tests.clouds.soak.traffic import Traffic
from tests.waiting import eventually

AFTERMATH_S, CALM_S = 12, 8
"""The times for which a repaired fault may still cause an outage, as when a gateway returns, and for which there is no
fault at all.
"""


class Soak:
    def __init__(self, cloud, traffic, churn, growth):
        self._cloud = cloud
        self._traffic = traffic
        self._churn = churn
        self._growth = growth
        self._examined = cycle(cloud.nodes)
        self.complaints = []
        self._has_finished = False
        self._claims = cloud.claims_of_gateway_ports()
        self._worst = {}
        """For each fault, the longest outages of open and of new connections, and the longest wait for a change."""

    def prove_that_forbidden_packets_are_noticed(self):
        cluster = self._cloud.cluster
        intruders = self._traffic.intruders
        acl = f"t1 to-lport 1003 'outport == @t1 && udp.dst == {FORBIDDEN_PORT}'"
        with self._churn.paused():
            assert not intruders.arrived, intruders.arrived
            cluster.commit(f"acl-add {acl} allow-related")
            eventually(lambda: intruders.arrived)
            cluster.commit(f"acl-del {acl}")
            cluster.sync()
            time.sleep(1)
            intruders.arrived = set()

    def prepare(self, fault):
        began = time.monotonic()
        fault.prepare(self._cloud)
        time.sleep(AFTERMATH_S)
        outages = self._outages(f"Before '{fault.name}'", began, OUT_S, OUT_S)
        print(f"Before '{fault.name}': outages of {outages[0]:.1f} and {outages[1]:.1f} s", flush=True)

    def suffer(self, fault):
        if fault.prepare:
            self.prepare(fault)
        began = time.monotonic()
        with ThreadPoolExecutor(1) as thread, fault.cause(self._cloud):
            change = thread.submit(self._cloud.time_a_change)
            time.sleep(fault.held_s)
        time.sleep(AFTERMATH_S)
        figures = [
            *self._outages(fault.name, began, fault.open_bound_s, fault.new_bound_s),
            change.result() or float("inf"),
        ]
        if fault.may_move_routers:
            self._cloud.await_preferred_gateways()
            self._claims = self._cloud.claims_of_gateway_ports()
        self._check_that_routers_have_stayed(fault.name)
        self._worst[fault.name] = list(map(max, figures, self._worst.get(fault.name, figures)))
        print(
            f"{fault.name}: outages of {figures[0]:.1f} and {figures[1]:.1f} s; a change took {figures[2]:.1f} s",
            flush=True,
        )

    def rest(self):
        """Check that the healthy cloud loses no traffic, and that a node's doctor finds nothing."""
        began = time.monotonic()
        with self._churn.paused():
            self._growth.sample()
            self._complain(checks.false_alarms(next(self._examined)))
        time.sleep(max(0.0, began + CALM_S - time.monotonic()))
        self._outages("No fault", began, UNNOTICED_S, UNNOTICED_S)
        self._check_that_routers_have_stayed("No fault")

    def _check_that_routers_have_stayed(self, name):
        claims = self._cloud.claims_of_gateway_ports()
        self._complain(f"{name}: a router has moved: {line}" for line in sorted(claims - self._claims))
        self._claims = claims

    def _outages(self, name, began, *bounds):
        """Wait until all traffic flows. Returns the longest outages of open and of new connections since `began`.

        The outage is infinite if some traffic has been given up.
        """
        longest = []
        for pulses, bound_s in zip((self._traffic.open, self._traffic.new), bounds):
            have_all_answered = self._await_answers(name, pulses)
            seconds, victim = max((pulse.longest_silence_s(began), pulse.name) for pulse in pulses)
            self._complain(
                [f"{name}: {victim} was out for {seconds:.1f} s, which is more than {bound_s} s"] * (seconds > bound_s)
            )
            longest.append(seconds if have_all_answered else float("inf"))
        return longest

    def _await_answers(self, name, pulses):
        """Give up the traffic that is broken for good. Returns whether all of it has answered."""
        have_all_answered = True
        for pulse in list(pulses):
            try:
                pulse.await_answer()
            except AssertionError as error:
                self._complain([f"{name}: {error}"])
                pulses.remove(pulse)
                have_all_answered = False
        return have_all_answered

    def _complain(self, lines):
        for line in lines:
            self.complaints.append(line)
            print(f"WRONG: {line}", flush=True)

    def finish(self):
        self._complain(self._growth.complaints())
        with self._churn.paused():
            self._cloud.keep_mac_bindings()
            for host in self._cloud.hosts:
                self._complain(checks.differences_from_a_fresh_start(self._cloud.cluster, host))
        self._complain(
            f"a forbidden packet has arrived: {packet}" for packet in sorted(self._traffic.intruders.arrived)
        )
        self._complain(f"a change has failed: {failure}" for failure in self._churn.failures)
        self._complain(line for node in self._cloud.nodes for line in checks.crashes(node))
        self._has_finished = True

    def longest_outages(self):
        return {name: {"open": open_s, "new": new_s} for name, (open_s, new_s, _) in self._worst.items()}

    def report(self, faults):
        print(
            "\n| Fault | Open connections (s) | New connections and DHCP (s) | A change reaches all hosts (s) |\n"
            "| --- | --- | --- | --- |"
        )
        for name in (fault.name for fault in faults if fault.name in self._worst):
            print(f"| {name} | " + " | ".join(f"{seconds:.1f}" for seconds in self._worst[name]) + " |")
        print(
            f"\n{self._churn.changes} changes. Medians of the run's quarters"
            + ", too short to judge growth" * (not self._growth.is_conclusive)
        )
        for line in self._growth.report():
            print(line)
        print(f"\n{len(self.complaints)} things were wrong" + "".join(f"\n  {line}" for line in self.complaints))
        print(
            "The run has reached its end"
            if self._has_finished
            else "The run was cut short, so its last checks are missing"
        )


def schedule(random, faults, seconds):
    """Yield the faults in random orders until the time is over, but each at least once."""
    end = time.monotonic() + seconds
    yield from random.sample(faults, len(faults))
    while time.monotonic() < end:
        yield from (fault for fault in random.sample(faults, len(faults)) if time.monotonic() < end)


def chosen_faults(options):
    faults = [*FAULTS, *(FAULTS_OF_UPSTREAM if options.upstream else FAULTS_OF_OURS)]
    previous = options.previous and options.previous.absolute()
    reference = options.reference and options.reference.absolute()
    for fault, directory, option in (
        (upgrade_from(previous, "host"), previous, "--previous"),
        (upgrade_from(previous, "gateway"), previous, "--previous"),
        (swap_with(reference), reference, "--reference"),
    ):
        if options.upstream or not is_chosen(fault, options):
            continue
        if directory and (directory / "bin/ovs-vsctl").exists():
            faults.append(fault)
        else:
            print(f"skipped: '{fault.name}' needs an installation in {option}", flush=True)
    return [fault for fault in faults if is_chosen(fault, options)]


def is_chosen(fault, options):
    return any(text in fault.name for text in options.only or [""])


@contextlib.contextmanager
def busy_process():
    with subprocess.Popen([sys.executable, "-c", "while True: pass"]) as process:
        try:
            yield
        finally:
            process.kill()


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.clouds.soak", description=__doc__)
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument(
        "--upstream", type=Path, metavar="DIRECTORY", help="run the daemons of upstream's installation instead of ours"
    )
    parser.add_argument(
        "--previous",
        type=Path,
        metavar="DIRECTORY",
        help="an installation of the release from which a host is upgraded",
    )
    parser.add_argument(
        "--reference",
        type=Path,
        default=os.environ.get("PYOVN_REFERENCE"),
        metavar="DIRECTORY",
        help="upstream's installation, to which a host is swapped (default: PYOVN_REFERENCE)",
    )
    parser.add_argument(
        "--only", action="append", metavar="TEXT", help="cause only the faults with one of these texts in their name"
    )
    parser.add_argument("--times", type=int, default=1, help="cause each fault at least this often")
    parser.add_argument("--busy", type=int, default=0, metavar="N", help="keep N further processes busy")
    options = parser.parse_args()
    if not (faults := chosen_faults(options)):
        parser.error("there is no such fault to cause")
    with contextlib.ExitStack() as stack:
        cloud = Cloud(
            stack.enter_context(isolated_site("soak-upstream" if options.upstream else "soak")), options.upstream
        )
        traffic = stack.enter_context(Traffic(cloud))
        churn = stack.enter_context(contextlib.closing(Churn(cloud, Random(options.seed))))
        for _ in range(options.busy):
            stack.enter_context(busy_process())
        cloud.await_preferred_gateways()
        soak = Soak(cloud, traffic, churn, Growth(cloud, has_census=not options.upstream))
        stack.callback(soak.report, faults)
        soak.prove_that_forbidden_packets_are_noticed()
        for fault in schedule(Random(options.seed), faults * options.times, 60 * options.minutes):
            soak.rest()
            soak.suffer(fault)
        soak.finish()
    print(json.dumps(soak.longest_outages()))
    return 1 if soak.complaints else 0


if __name__ == "__main__":
    raise SystemExit(main())
