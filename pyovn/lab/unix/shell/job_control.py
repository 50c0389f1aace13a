"""`jobs`, `fg`, `wait`, `kill`, `pkill` and `timeout`: job control."""

from __future__ import annotations

import re

from pyovn.lab.unix.shell.arguments import leading, unsupported
from pyovn.lab.unix.shell.interpreter import Builtin, Interpreter
from pyovn.lab.unix.shell.jobs import Job
from pyovn.lab.unix.shell.outcome import Outcome
from pyovn.lab.unix.shell.streams import Streams

_INTERVAL = re.compile(r"(\d{1,9}(?:\.\d{0,9})?|\.\d{1,9})([smhd]?)")
_ENDING = re.compile(r"-?(?:SIG)?(?:HUP|INT|QUIT|KILL|TERM|1|2|3|9|15)")
"""The signals that end a job."""
TIMED_OUT = 124
UNITS_S = {"": 1, "s": 1, "m": 60, "h": 3600, "d": 86400}


def interval_s(text: str) -> float:
    """A time such as `5` or `2m`; ValueError if it is invalid."""
    found = _INTERVAL.fullmatch(text)
    if found is None:
        raise ValueError(f"invalid time interval ‘{text}’")
    return float(found[1]) * UNITS_S[found[2]]


def jobs(shell: Interpreter, words: list[str], streams: Streams) -> int:
    options = leading(words, "p")
    options.at_most(0)
    streams.out += [
        f"{line}\n" for line in ([job.pid for job in shell.jobs.running] if "p" in options else shell.jobs.lines())
    ]
    return 0


def foreground(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`fg [%N]`: wait for a job, by default the latest, and print its output.

    A job that would never end is interrupted.
    """
    return wait(shell, words or ["%+"], streams)


def wait(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`wait [JOB…]`: like `fg`, for the given jobs or for all."""
    chosen = _named(shell, leading(words, "").operands) if words else list(shell.jobs.running)
    for job in chosen:
        job.finish()
    return _end(shell, chosen, streams)


def kill(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`kill %N`, or `kill $!`."""
    if words[:1] == ["-0"]:
        return int(any(word not in [str(job.pid) for job in shell.jobs.running] for word in words[1:]))
    _end(shell, _named(shell, leading(_without_signal(words), "").operands), streams)
    return 0


def pkill(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`pkill [-f] TEXT` and `killall NAME`."""
    options = leading(_without_signal(words), "fq")
    texts = {job: job.line if "f" in options else job.line.split()[0] for job in shell.jobs.running}
    chosen = [job for job, text in texts.items() if any(word in text for word in options.operands)]
    if not chosen and any(word.startswith(("ovn", "ovs")) for word in options.operands):
        raise unsupported("signals to daemons; use ovn-ctl, ovs-ctl or `exit` of ovs-appctl")
    _end(shell, chosen, streams)
    return int(not chosen)


def _without_signal(words: list[str]) -> list[str]:
    """The arguments without a leading signal option such as `-9` or `-s TERM`."""
    if words[:1] == ["-s"] and words[1:] and _ENDING.fullmatch(words[1]):
        return words[2:]
    return words[1:] if words and words[0].startswith("-") and _ENDING.fullmatch(words[0]) else words


def timeout(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """timeout(1): ends a command after a time limit."""
    words = leading(_without_signal(words), "", "k").operands
    if len(words) < 2:
        raise ValueError("timeout: expected a duration and a command")
    before = list(shell.jobs.running)
    outer = shell.jobs.limit_s
    limit_s = interval_s(words[0])
    shell.jobs.limit_s, end = limit_s, shell.now() + limit_s
    try:
        status = shell.invoke(words[1:], streams)
    finally:
        shell.jobs.limit_s = outer
    started = [job for job in shell.jobs.running if job not in before]
    if started and not shell.jobs.in_background:
        shell.invoke(["sleep", words[0]], streams)
        is_done = all(job.is_done() for job in started)
        status = _end(shell, started, streams)
        return status if is_done else TIMED_OUT
    return TIMED_OUT if limit_s and shell.now() >= end else status


def _named(shell: Interpreter, words: list[str]) -> list[Job]:
    known = {
        name: job
        for job in shell.jobs.running
        for name in (f"%{job.number}", str(job.number), str(job.pid), "%+", "%%")
    }
    try:
        return [known[word] for word in words]
    except KeyError as error:
        raise ValueError(f"{error.args[0]}: no such job") from None


def _end(shell: Interpreter, chosen: list[Job], streams: Streams) -> int:
    outcome = sum(map(shell.jobs.end, dict.fromkeys(chosen)), Outcome())
    shell.take(outcome, streams)
    return outcome.status


JOB_CONTROL: dict[str, Builtin] = {
    "fg": foreground,
    "jobs": jobs,
    "kill": kill,
    "killall": pkill,
    "pkill": pkill,
    "timeout": timeout,
    "wait": wait,
}
