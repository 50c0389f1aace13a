"""`ovs-ofctl` as a process: arguments, streams, files and sockets."""

from __future__ import annotations

import gc
import sys

from pyovn.cli.client import CommandError
from pyovn.cli.ofctl.call import OfctlWorld
from pyovn.cli.ofctl.options import OfctlOptions
from pyovn.cli.ofctl.program import NAME, run
from pyovn.cli.options import CLIENT_TLS, LOGGING
from pyovn.command_io.ending import end, entry_point
from pyovn.command_io.environment import DIRECTORY, REGULAR, environment, file_kind

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ofctl.client import ByteStream
    from pyovn.command_io.ofctl_daemon import OfctlDaemon


class _Outside:
    """The I/O of `ovs-ofctl` that depends on its options: logging, daemon mode and connections.

    Modules are imported on first use.
    """

    def __init__(self, options: OfctlOptions) -> None:
        self._options = options
        self._daemon: OfctlDaemon | None = None

    def daemon(self) -> OfctlDaemon:
        if self._daemon is None:
            from pyovn.core.role import reach_packages

            reach_packages()
            from pyovn.command_io.ofctl_daemon import OfctlDaemon

            self._daemon = OfctlDaemon(self._options)
        return self._daemon

    def dial(self, switch: str, suffix: str) -> ByteStream:
        from pyovn.command_io.openflow_client import dial_switch
        from pyovn.core.paths import in_folder, ovs_paths

        rundir = ovs_paths(environment()).rundir
        if switch.startswith("unix:") or ":" not in switch:
            name = switch.removeprefix("unix:")
            files = (f"{rundir}/{name.rpartition('@')[2]}.{suffix}", in_folder(rundir, name), name)
            found = next((file for file in files if file_kind(file) not in (None, REGULAR, DIRECTORY)), "")
            if not found:
                raise CommandError(f"{switch} is not a bridge or a socket")
            switch = f"unix:{found}"
        return dial_switch(switch, dict(self._options.among(CLIENT_TLS)))


@entry_point
def main() -> None:
    # Objects live as long as the command, so garbage collection would only cost time.
    gc.disable()
    try:
        options = OfctlOptions(sys.argv[1:])
        if options.operands[:1] in (["monitor"], ["snoop"]):
            from pyovn.runtime.process.lasting import restart_if_lean

            restart_if_lean()
        outside = _Outside(options)
        if options.among(LOGGING):
            outside.daemon()
    except ValueError as error:
        _complain(f"{NAME}: {error}\n")
        end(1)
    if "timeout" in options:
        from pyovn.command_io.blocking import end_after

        end_after(int(options.values["timeout"]))
    world = OfctlWorld(
        outside.dial,
        _read,
        _is_file,
        sys.stdout.write,
        _complain,
        _now,
        lambda *line: outside.daemon().log(*line),
        lambda watcher: outside.daemon().serve(watcher),
        sys.stdout.isatty(),
        environment().get("OVS_COLORS", ""),
    )
    try:
        end(run(sys.argv[1:], world))
    except KeyboardInterrupt:
        end(130)


def _is_file(name: str) -> bool:
    return file_kind(name) == REGULAR


def _complain(text: str) -> None:
    sys.stdout.flush()
    sys.stderr.write(text)


def _now() -> float:
    from pyovn.command_io.openflow_client import now

    return now()


def _read(name: str) -> bytes:
    try:
        if name == "-":
            return sys.stdin.buffer.read()
        with open(name, "rb") as file:
            return file.read()
    except OSError as error:
        raise CommandError(f"{name}: open failed ({error.strerror})") from None


if __name__ == "__main__":
    main()
