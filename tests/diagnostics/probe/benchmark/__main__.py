"""Causes faults of hosts and wires on real daemons, and scores the answers of `pyovn why --probe` against the VMs' own
packets.

usage, as root: python -m tests.diagnostics.probe.benchmark [--daemons=path] [--seed=N] [KIND...]

The seed chooses the order of the faults, and each one's traffic. With `--daemons=path`, it uses the daemons on PATH
instead of pyovn's. An answer includes those of the commands that it prints for another host. Kinds that need VLAN
devices are skipped if the kernel lacks them; `tests/kernels/run.sh` provides one that has them.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
from collections import Counter
from random import Random

from tests.diagnostics.probe.benchmark.faults import FAULTS, UNPLUG
from tests.diagnostics.probe.benchmark.site import METADATA, VMS, Site, Traffic
from tests.diagnostics.probe.specificity import is_less_specific

KINDS = ("icmp", "tcp/80")
PATHS = {
    "overlay": [
        Traffic("vm1", address, kind) for vm in ("vm2", "vm3") for address in VMS[vm].addresses for kind in KINDS
    ],
    "gateway": [Traffic("vm1", "internet", kind) for kind in KINDS],
    "internet": [Traffic(vm, "internet", kind) for vm in ("vm1", "vm2") for kind in KINDS],
    "vlan": [Traffic("p1", VMS["p2"].addresses[0], kind) for kind in KINDS],
    "dns": [Traffic("vm1", "www.example.org", "dns")],
    "metadata": [Traffic("vm1", METADATA, "metadata")],
    "host": [Traffic("node", VMS["vm2"].addresses[0], kind) for kind in KINDS],
    "flat": [Traffic("p3", "172.16.0.1", kind) for kind in KINDS],
    "local": [Traffic("vm3", VMS["vm2"].addresses[0], kind) for kind in KINDS],
    "late": [Traffic("vm1", VMS["late"].addresses[0], kind) for kind in KINDS],
}
CAUSE = "cause"
HOP = "hop"
MISSED = "missed"
WRONG_YES = "wrong yes"
SKIPPED = "skipped"
FIX_S = 15


def make_keys(directory):
    """An authority, a valid certificate for the central node, and an expired one for n2."""
    new = "openssl req -newkey rsa:2048 -nodes"
    lines = [f"{new} -x509 -days 30 -subj /CN=ca -keyout ca.key -out ca.pem"]
    for name, days in (("central", 30), ("n2", -1)):
        lines.append(
            f"{new} -subj /CN={name} -keyout {name}.key | openssl x509 -req -CA ca.pem -CAkey ca.key -days {days} "
            f"-out {name}.pem"
        )
    subprocess.run(" && ".join(lines), shell=True, cwd=directory, check=True, capture_output=True)


def words_of(answer):
    return "\n".join([answer["sentence"], *answer.get("notes", ())])


def diagnose(site, fault, traffic):
    """The score of the answers about a fault, the first answer, and the commands of the fix with their host."""
    first = site.probe(traffic)
    if first["status"] == 0:
        return WRONG_YES, first, ()
    best = MISSED, ()
    for host, text, fixes in _findings(site, traffic, first):
        if fault.cause and re.search(fault.cause, text):
            return CAUSE, first, (host, fixes)
        if best[0] == MISSED and fault.hop and re.search(fault.hop, text):
            best = HOP, (host, fixes)
            if not fault.cause:
                break
    return best[0], first, best[1]


def _findings(site, traffic, first):
    """Yield the host, text and fix of the first answer, and then those of the commands that it prints."""

    def of_answer(host, answer):
        print(f"    {host}: {words_of(answer)}", flush=True)
        return host, words_of(answer), [] if answer.get("blanks") else answer.get("remedy", [])

    yield of_answer(VMS[traffic.sender].host, first)
    told = [first]
    for host in (first.get("probe") or {}).get("wait_on", ()):
        told.append(site.follow(traffic, host))
        yield of_answer(host, told[-1])
    lines = [line for answer in told for key in ("advice", "remedy", "notes") for line in answer.get(key, ())]
    for host in site.net.hosts():
        if any("pyovn doctor" in line and re.search(rf"\b{host}\b", line) for line in lines):
            for finding in site.doctor(host)[1][:1]:
                print(f"    doctor on {host}: {finding['problem']} ({finding['evidence']})", flush=True)
                yield host, f"{finding['problem']} {finding['evidence']}", [] if finding["blanks"] else [finding["fix"]]


def try_fix(site, traffic, others, host, fixes):
    """`works`, `no effect` or `harm`; empty if the commands only show more."""
    commands = [line for line in fixes if not line.startswith(("pyovn ", "ethtool "))]
    if not commands:
        return ""
    working = [each for each in others if site.works(each)]
    for line in commands:
        print(f"    fix: {line}", flush=True)
        site.net.sh(next(iter(re.findall(r"# on (n\d)", line)), host), line)
    if not site.comes_to_work(traffic, FIX_S):
        return "no effect"
    return "works" if all(site.comes_to_work(each, FIX_S) for each in working) else "harm"


def run_fault(site, name, random, keys):
    fault = FAULTS[name]
    traffic = random.choice(PATHS[fault.path])
    others = [random.choice(PATHS[path]) for path in ("overlay", "internet") if path != fault.path]
    record = {"kind": name, "group": fault.group, "question": traffic.question, "result": SKIPPED}
    lacks_vlans = (
        fault.needs == "vlan"
        and site.net.sh("outside", "ip link add v9 link eth0 type vlan id 9 && ip link del v9").status
    )
    if lacks_vlans or (fault.needs == "kernel" and site.is_in_userspace):
        return record | {"reason": f"it needs {fault.needs}"}
    assert fault.path == "late" or site.comes_to_work(traffic), f"{traffic} fails before the fault"
    site.run_all(fault.steps, keys)
    if site.works(traffic):
        record["reason"] = "the traffic still works"
    else:
        result, answer, fix = diagnose(site, fault, traffic)
        record |= {"result": result, "status": answer["status"], "seconds": answer["seconds"]}
        record["less_specific"] = is_less_specific(answer, site.ask(traffic))
        record["fix"] = try_fix(site, traffic, others, *fix) if fix else ""
    site.run_all(fault.undo)
    assert site.comes_to_work(traffic), f"{traffic} still fails after {name}"
    if fault.path == "late":
        site.run(*UNPLUG)
    return record


def examine_healthy(site, random):
    """The records of one question for each path and host, and of `pyovn doctor` on both hosts."""
    paths = ("overlay", "overlay", "gateway", "vlan", "dns", "metadata", "host", "flat")
    questions = [random.choice(PATHS[path]) for path in paths]
    questions += (
        Traffic("vm2", "internet", random.choice(KINDS)),
        Traffic("vm3", VMS["vm1"].addresses[1], random.choice(KINDS)),
    )
    for traffic in questions:
        assert site.comes_to_work(traffic), f"{traffic} fails without a fault"
        answer = site.probe(traffic)
        yield {
            "healthy": traffic.question,
            "status": answer["status"],
            "seconds": answer["seconds"],
            "sentence": answer["sentence"],
        }
    for host in site.net.hosts():
        status, faults, reasons = site.doctor(host)
        yield {
            "healthy": f"doctor on {host}",
            "status": status,
            "faults": faults,
            "not_checked": list(filter(None, reasons)),
        }


def summary(records):
    faults = [each for each in records if each.get("result", SKIPPED) != SKIPPED]
    healthy = [each for each in records if "healthy" in each]
    results = Counter(each["result"] for each in faults)
    fixes = Counter(each["fix"] for each in faults if each["fix"])
    return {
        "faults": len(faults),
        "skipped": sum(each.get("result") == SKIPPED for each in records),
        "yes for traffic that fails": results[WRONG_YES],
        "cause named": results[CAUSE],
        "hop named": results[HOP],
        "missed": results[MISSED],
        "less specific than without the probe": sum(each["less_specific"] for each in faults),
        "fixes that work": fixes["works"],
        "fixes without effect or with harm": fixes["no effect"] + fixes["harm"],
        "healthy questions": sum("seconds" in each for each in healthy),
        "healthy answers other than yes": sum(each["status"] != 0 for each in healthy if "seconds" in each),
        "alarms of doctor": sum(each["status"] != 0 for each in healthy if "faults" in each),
        "longest question in seconds": max(each.get("seconds", 0) for each in records),
    }


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--daemons", choices=("own", "path"), default="own")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("kinds", nargs="*", metavar="KIND")
    options = parser.parse_args()
    if unknown := set(options.kinds) - FAULTS.keys():
        parser.error(f"unknown kinds: {', '.join(sorted(unknown))}")
    random = Random(options.seed)
    names = options.kinds or random.sample(sorted(FAULTS), len(FAULTS))
    records = []

    def note(record):
        records.append(record)
        print(json.dumps(record), flush=True)

    site = Site(uses_own=options.daemons == "own")
    try:
        for record in examine_healthy(site, random):
            note(record)
        with tempfile.TemporaryDirectory() as keys:
            make_keys(keys)
            for name in names:
                note(run_fault(site, name, Random(f"{options.seed} {name}"), keys))
    finally:
        site.net.close()
        if records:
            print(json.dumps(summary(records)))


if __name__ == "__main__":
    sys.exit(main())
