"""tcpdump(8): captures the frames on a device of a host or guest, as text or as a file."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from pyovn.lab.capture import Capture, Seen, Tap
from pyovn.lab.files import FileError
from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.net.tcpdump_filter import FilterError, compile_filter
from pyovn.lab.unix.net.tcpdump_text import Printer, hex_lines
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolArguments, ToolError, parse, unsupported
from pyovn.lab.unix.shell.jobs import Job
from pyovn.packet import pcap
from pyovn.packet.malformed import Malformed

PATIENCE_S = 10.0
"""How long `-c` waits for its frames before the capture goes to the background."""
TUNNEL_DEVICES = {"genev_sys_6081": 6081, "vxlan_sys_4789": 4789}
"""The Linux tunnel devices, on which inner frames can be captured, with their UDP ports."""
DAY_S = 86400
MIN_SNAPSHOT = 65535
LINK = "link-type EN10MB (Ethernet), snapshot length 262144"
VERBOSE = "tcpdump: verbose output suppressed, use -v[v]... for full protocol decode\n"
HINT = "tcpdump: runs in the background; `fg` stops it and shows its output\n"

Wanted = Callable[[bytes], bool]


def tcpdump(call: Call) -> Outcome:
    """Run tcpdump. Without `-c`, it runs in the background until it is stopped."""
    options = parse(
        call.words, "nevtlUpxXAKNOD", "icwrsBZ", {"interface": "i", "immediate-mode": "U", "list-interfaces": "D"}
    )
    if 0 < options.whole("s", 0) < MIN_SNAPSHOT or options.count("t") > 2:
        raise unsupported("-ttt" if options.count("t") > 2 else "cutting frames with -s")
    try:
        wanted = compile_filter(options.operands)
    except FilterError as error:
        raise ToolError(str(error)) from None
    if "D" in options:
        names = [guest.name for guest in call.devices]
        return Outcome("".join(f"{number}.{name} [Up, Running]\n" for number, name in enumerate([*names, "any"], 1)))
    if "r" in options:
        return _read(call, options, wanted)
    name = options.given.get("i") or next((guest.name for guest in call.devices), "any")
    capture = Capture(_taps(call, name), wanted, options.whole("c", 0))
    begun = Outcome(err=f"{'tcpdump: ' if 'w' in options else VERBOSE}listening on {name}, {LINK} bytes\n")
    if "w" in options:
        _write_along(call, call.names.files.path(options.given["w"]), capture)

    def wait() -> bool:
        return bool(capture.max_frames) and call.world.run_until(
            lambda: not capture.running, call.world.now + PATIENCE_S
        )

    jobs = call.names.jobs
    if not (jobs.in_background or jobs.limit_s) and wait():
        return begun + _finish(options, capture)
    jobs.add(
        Job(f"tcpdump {' '.join(call.words)}", lambda: _finish(options, capture), wait, lambda: not capture.running)
    )
    return begun + jobs.hint(HINT)


def _write_along(call: Call, path: str, capture: Capture) -> None:
    """Write every frame to a file as soon as it is captured. The capture ends when the host's file system is full."""
    files = call.names.files
    header = pcap.build(())

    def write(seen: Seen) -> None:
        try:
            files.write_bytes(path, pcap.build([pcap.Capture(seen.at, seen.frame)])[len(header) :], append=True)
        except FileError:
            capture.stop()

    try:
        files.write_bytes(path, header)
    except FileError as error:
        capture.stop()
        raise ToolError(f"{path}: {error}") from None
    capture.also = write


def _taps(call: Call, name: str) -> list[list[Tap]]:
    tap_lists = [guest.taps for guest in call.devices if name in ("any", guest.name)]
    if name == "lo":
        tap_lists = [guest.stack.loopback_taps for guest in call.devices]
    elif name in TUNNEL_DEVICES and not call.namespace:
        tap_lists = [call.names.devices.tunnel_taps.setdefault(TUNNEL_DEVICES[name], [])]
    elif not tap_lists:
        raise ToolError(f"{name}: No such device exists")
    return tap_lists


def _finish(options: ToolArguments, capture: Capture) -> Outcome:
    """Stop a capture, and return tcpdump's output: the frames as text (except with `-w`) and the packet counts."""
    capture.stop()
    count = "1 packet" if len(capture) == 1 else f"{len(capture)} packets"
    end = f"\n{count} captured\n{count} received by filter\n0 packets dropped by kernel\n"
    if "w" not in options:
        return Outcome("".join(_lines(((seen.at, seen.frame) for seen in capture), options)), end)
    return Outcome(err=end)


def _read(call: Call, options: ToolArguments, wanted: Wanted) -> Outcome:
    """Print the frames of a capture file (`-r`)."""
    files = call.names.files
    name = options.given["r"]
    if files.path(name) not in files.texts:
        raise ToolError(f"{name}: No such file or directory")
    try:
        frames = pcap.parse(files.read_bytes(name))
    except Malformed:
        raise ToolError("unknown file format") from None
    kept = [(seen.time_s, seen.frame) for seen in frames if wanted(seen.frame)]
    return Outcome(
        "".join(_lines(kept[: options.whole("c", 0) or None], options)), f"reading from file {name}, {LINK}\n"
    )


def _lines(frames: Iterable[tuple[float, bytes]], options: ToolArguments) -> Iterator[str]:
    """The text of frames, each with its time."""
    printer = Printer(link="e" in options, verbose="v" in options)
    for at, frame in frames:
        yield f"{_time(at, options.count('t'))}{printer.frame(frame)}\n"
        data = frame if max(map(options.count, "xXA")) > 1 else frame[14:]
        if "x" in options or "X" in options:
            yield "".join(f"{line}\n" for line in hex_lines(data, characters="X" in options))
        elif "A" in options:
            yield (
                "".join(
                    chr(byte) if 32 <= byte < 127 or byte in b"\t\n" else "." for byte in data.replace(b"\r\n", b"\n")
                )
                + "\n"
            )


def _time(at: float, marks: int) -> str:
    """A line's time stamp: the time of day, nothing with `-t`, or seconds with `-tt`. `marks` is the number of t's."""
    if marks == 1:
        return ""
    if marks == 2:
        return f"{at:.6f} "
    seconds, micros = divmod(round(at * 1_000_000), 1_000_000)
    minutes, second = divmod(seconds % DAY_S, 60)
    return f"{minutes // 60:02}:{minutes % 60:02}:{second:02}.{micros:06} "
