"""`pyovn observe` on a node, as a background job."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime
from functools import partial

from pyovn.cli.client import CommandError
from pyovn.cli.observe import INTERVAL_S, USAGE, Observation, ObserveHost
from pyovn.core.management import CommandError as Refused
from pyovn.core.management import Later
from pyovn.lab.node import Node
from pyovn.lab.ovn_tools.run import NodeRun
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.jobs import Job

HINT = "pyovn observe: runs in the background; `fg` stops it and shows its output\n"
TIMEOUT_S = 5.0


def observe(run: NodeRun) -> int:
    world = run.node.world
    jobs = run.node.shell.jobs
    around = ObserveHost(
        partial(_ask, run.node), f"{world.now}:{len(jobs.running)}", lambda: world.now, _clock, run.out, run.err
    )
    observation = Observation(run.words, around)
    if "help" in observation.options:
        run.out.write(USAGE)
        return 0
    observation.poll()
    problems: list[CommandError] = []

    def poll() -> None:
        try:
            observation.poll()
        except CommandError as error:
            problems.append(error)

    def again() -> None:
        if job in jobs.running and not problems:
            poll()
            world.after(INTERVAL_S, again)

    def end() -> Outcome:
        poll()
        observation.close()
        run.err.writelines(f"pyovn observe: {error}\n" for error in problems[:1])
        return run.take(2 if problems else 0)

    jobs.add(job := Job(" ".join(["pyovn", "observe", *run.words]), end))
    world.after(INTERVAL_S, again)
    run.err.write(jobs.hint(HINT).err)
    return 0


def _clock(seconds: float) -> str:
    return f"{datetime.fromtimestamp(seconds, UTC):%H:%M:%S}"


def _ask(node: Node, name: str, words: Sequence[str]) -> str:
    daemon = node.daemons[name]
    if not daemon.running:
        raise CommandError(f"{name} does not answer: it is not running")
    try:
        reply = daemon.process.commands.call(words[0], list(words[1:]))
    except Refused as error:
        raise CommandError(f"{name}: {error}") from None
    daemon.ring()
    if not isinstance(reply, Later):
        return reply
    world = node.world
    if not world.run_until(lambda: reply.done, world.now + TIMEOUT_S) or reply.problem:
        raise CommandError(f"{name}: {reply.problem or 'no answer'}")
    return reply.text
