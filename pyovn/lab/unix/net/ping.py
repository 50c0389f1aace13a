"""ping(8): its options and its output."""

from __future__ import annotations

from math import ceil, sqrt

from pyovn.lab.guest.echo import LINGER_S, Answer, Ping
from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.packets import Address
from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolArguments, ToolError, parse, unsupported
from pyovn.lab.unix.shell.jobs import Job

USUAL_COUNT = 4
"""The number of requests without `-c`. The real ping would run until it is interrupted."""
MAX_COUNT = 65535
MAX_SIZE = 65507
HEADERS = 28
FLAGS = "46bfnq"
VALUED = "cIiMstwW"


def ping(call: Call) -> Outcome:
    options = parse(call.words, FLAGS, VALUED)
    if len(options.operands) != 1:
        raise ToolError("usage error: Destination address required", 1)
    name = options.operands[0]
    guest, destination, source = _ends(call, options)
    discovery = options.given.get("M", "want")
    if discovery not in ("do", "want", "dont"):
        raise unsupported(f"-M {discovery}")
    jobs = call.names.jobs
    interval = max(options.number("i", 0.0 if "f" in options else 1.0), 0.001)
    limit_s = options.number("w", 0) or jobs.limit_s
    usual = min(ceil(limit_s / interval), MAX_COUNT) or (MAX_COUNT if jobs.in_background else USUAL_COUNT)
    run = Ping(
        destination,
        options.whole("c", usual, MAX_COUNT),
        interval,
        options.number("W", LINGER_S),
        options.whole("t", 64, 255),
        options.whole("s", 56, MAX_SIZE),
        fragments=discovery != "do",
        source=source,
        whole=discovery != "dont",
        lingers_only_if_unanswered=True,
    )
    if run.count < 1:
        raise ToolError("invalid argument: '0': out of range: 1 <= value <= 65535", 1)
    guest.begin_ping(run)
    last = call.world.now + (limit_s or run.count * run.interval + run.linger)

    def finish() -> None:
        if "c" in options or run.count < MAX_COUNT:
            call.world.run_until(lambda: run.finished is not None, last)

    def has_exited() -> bool:
        return run.finished is not None

    def end() -> Outcome:
        run.finished = run.finished if run.finished is not None else call.world.now
        return Outcome(
            report(run, name, quiet="q" in options), status=0 if run.received else 1, answered=bool(run.received)
        )

    if jobs.in_background:
        jobs.add(Job(f"ping {' '.join(call.words)}", end, finish, has_exited, has_exited=has_exited))
        return Outcome()
    finish()
    return end()


def _ends(call: Call, options: ToolArguments) -> tuple[Guest, Address, Address | None]:
    """The device, the destination, and the source address if `-I` names one."""
    guest, destination = call.target(options.operands[0], options)
    if "I" not in options:
        return guest, destination, None
    name = options.given["I"]
    device = call.names.devices.find(name, call.namespace)
    if device is None and not set(name) & set(".:"):
        raise ToolError(f"SO_BINDTODEVICE {name}: No such device", 2)
    if device is not None and not device.reaches(destination):
        raise ToolError("connect: Network is unreachable", 2)
    if device is not None:
        return device, destination, None
    # Ping from the device that owns the source address, because the replies arrive there.
    source = call.own(name, destination.version)
    return (
        next((each for each in (guest, *call.devices) if each.stack.routing.is_own(source)), guest),
        destination,
        source,
    )


def report(run: Ping, name: str, *, quiet: bool = False) -> str:
    """The complete output of a finished run."""
    if run.destination.version == 4:
        source = f"from {run.source} : " if run.source else ""
        title = f"PING {name} ({run.destination}) {source}{run.size}({run.size + HEADERS}) bytes of data."
    else:
        title = f"PING {name}({run.destination}) {run.size} data bytes"
    answers = [] if quiet else [_answer(answer) for answer in run.answers]
    return "\n".join([title, *answers, "", *_statistics(run, name)]) + "\n"


def _answer(answer: Answer) -> str:
    if answer.error is None:
        return (
            f"{answer.size} bytes from {answer.source}: icmp_seq={answer.sequence} ttl={answer.ttl} "
            f"time={milliseconds(answer.rtt)} ms"
        )
    if answer.error.startswith("message too long"):
        return f"ping: local error: {answer.error}"
    return f"From {answer.source} icmp_seq={answer.sequence} {answer.error}"


def milliseconds(seconds: float) -> str:
    """Format a time in ms with about three significant digits, as ping does."""
    value = seconds * 1000
    if value < 1:
        return f"{value:.3f}"
    if value < 10:
        return f"{value:.2f}"
    if value < 100:
        return f"{value:.1f}"
    return f"{value:.0f}"


def _statistics(run: Ping, name: str) -> list[str]:
    sent = len(run.sent)
    received = run.received
    errors = sum(answer.error is not None for answer in run.answers)
    loss = 100 * (sent - received) / sent if sent else 0
    # The wait for replies that never came does not count.
    last_events = [*run.sent.values(), *(run.sent[answer.sequence] + answer.rtt for answer in run.answers)]
    took = (max(last_events, default=run.started) - run.started) * 1000
    lines = [
        f"--- {name} ping statistics ---",
        f"{sent} packets transmitted, {received} received, "
        + (f"+{errors} errors, " if errors else "")
        + f"{loss:.6g}% packet loss, time {took:.0f}ms",
    ]
    times = [answer.rtt * 1000 for answer in run.answers if answer.error is None]
    if times:
        mean = sum(times) / len(times)
        deviation = sqrt(max(0.0, sum(t * t for t in times) / len(times) - mean * mean))
        lines.append(f"rtt min/avg/max/mdev = {min(times):.3f}/{mean:.3f}/{max(times):.3f}/{deviation:.3f} ms")
    return lines
