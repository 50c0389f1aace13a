"""Starts copies of clouds, and compares their packets with `pyovn why`.

`python -m tests.lab.copies DATABASES [PAIRS] [SEED]` does that for any file, directory or archive.
"""

import random
import sys
from io import StringIO

from pyovn.core.mistake import Mistake
from pyovn.programs.lab.copy import start_copy
from pyovn.programs.this_host import ThisHost
from tests.clouds.answers import refuse
from tests.commands.running import call_of, run_with

TRAFFIC = ("icmp", "tcp/22", "tcp/80", "tcp/5432", "udp/6000")
UNKNOWN = 2


def copy_of(databases):
    return start_copy(call_of("lab", f"--nb={databases}"))


def passes(copy, sender, destination, traffic, size=0):
    """Whether a request from a machine gets a reply, while every machine serves the request's port."""
    source = copy.find(sender)
    if traffic == "icmp":
        return source.sh(f"ping -c 2 -W 2 -s {size or 56} {destination}").status == 0
    protocol, _, number = traffic.partition("/")
    is_udp = protocol == "udp"
    copy.prepare(source.name, destination)
    for name in (*copy.vms, *copy.machines):
        server = copy.find(name)
        if not is_udp or int(number) not in server.guest.stack.udp.bound:
            server.serve(int(number), udp=is_udp)
    # Like a real client, ask again: a router may drop the first packet while it resolves the next hop.
    return any(source.request(destination, int(number), b"x" * (size or 1), udp=is_udp).reply for _ in range(2))


def why(databases, *question):
    """The exit status and the verdict of `pyovn why` on the original files."""
    output = StringIO()
    words = [f"--nb={databases}", "--no-preview", *question]
    status = run_with("why", words, {}, out=output, err=StringIO(), connect=refuse, host=ThisHost())
    return status, output.getvalue().partition("\n")[0]


def sampled_comparisons(databases, pairs, seed):
    """For random pairs of VMs: the question, the verdict of `pyovn why`, and whether the packets agree, or None if
    `why` cannot tell.
    """
    chance = random.Random(seed)
    copy = copy_of(databases)
    names = sorted(name for name, _, _ in copy.dormant_vms())
    for _ in range(pairs):
        try:
            source, target = map(copy.find, chance.sample(names, 2))
        except Mistake:
            continue
        if not target.addresses:
            continue
        question = source.port, str(chance.choice(target.addresses)), chance.choice(TRAFFIC)
        status, verdict = why(databases, *question)
        agrees = None if status == UNKNOWN else passes(copy, *question) == (status == 0)
        yield f"{source.name} {question[1]} {question[2]}", verdict, agrees


def main(databases, pairs="30", seed="0"):
    results = []
    for question, verdict, agrees in sampled_comparisons(databases, int(pairs), int(seed)):
        results.append(agrees)
        if not agrees:
            print(f"{'not compared' if agrees is None else 'DIFFERS'}: {question}: {verdict}", flush=True)
    print(f"{results.count(True)} agree, {results.count(False)} differ, {results.count(None)} are not compared")
    return int(False in results)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if 2 <= len(sys.argv) <= 4 else __doc__)
