"""`pyovn lab [TOPOLOGY]`: builds a network, and runs the lines of its prompt from a terminal, `-c` or the standard input."""

from __future__ import annotations

import json
import sys
from contextlib import closing, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from pyovn.cli.options import Options
from pyovn.core.printable import printable
from pyovn.lab.cloud import Cloud
from pyovn.lab.dry_run import DryRun
from pyovn.lab.lab_file import resume
from pyovn.lab.mistake import Failed, Mistake
from pyovn.lab.network import Network
from pyovn.lab.page.encoding import PageError, decode
from pyovn.lab.prompt import Prompt
from pyovn.lab.real.limits import Exhausted, limited
from pyovn.lab.shell import Outcome
from pyovn.lab.topology_file import SMALL, Topology, build, read
from pyovn.lab.topology_formats import written
from pyovn.programs.subcommands.lab_pages import LIMITS, load
from pyovn.programs.subcommands.lab_terminal import agrees, progress, refuse, say

if TYPE_CHECKING:
    from pyovn.programs.subcommands.lab_map import LabMap

HISTORY = ".pyovn_history"
EXIT = ("exit", "quit")


def open_prompt(file: str, options: Options) -> int:
    """Open the prompt on the topology in `file`, or on the default topology. Returns the exit status."""
    try:
        with limited(*LIMITS):
            topology = read(decode(load(file)) if file else SMALL)
    except (OSError, PageError, Mistake, Exhausted) as error:
        return refuse(f"{file}: {error.strerror if isinstance(error, OSError) else error}")
    if not topology.content:
        sys.stderr.write(f"pyovn lab: {printable(file)} is empty, so the network has only two hosts; see `pyovn lab --example`\n")
    try:
        return _use_real(topology, options) if "real" in options else _use(Network(), topology, options)
    except (Mistake, Failed) as error:
        return refuse(f"{file}: {error}".removeprefix(": ").strip())


def open_saved(file: str, options: Options) -> int:
    """Open the prompt on a saved lab. Returns the exit status."""
    from pyovn.lab.saved.file import decode as decode_saved

    try:
        lab = decode_saved(Path(file).read_bytes())
        topology = None if lab.topology is None else read(written(lab.topology, as_yaml=False))
        network = resume(lab, progress)
    except (OSError, Mistake) as error:
        return refuse(f"{file}: {error.strerror if isinstance(error, OSError) else error}")
    return _converse(network, topology, options)


def open_copy(options: Options) -> int:
    """Open the prompt on a copy of the cloud whose databases `--nb` and `--sb` name. Returns the exit status."""
    from pyovn.programs.subcommands.lab_copy import start_copy

    copy = start_copy(options)
    return 2 if copy is None else _converse(copy, None, options)


def _use_real(topology: Topology, options: Options) -> int:
    from pyovn.lab.real.namespaces import check_machine, container_engine
    from pyovn.lab.real.real_network import RealNetwork

    check_machine()
    dry_run, uses_own = DryRun(), not options.last("real", "")
    build(topology, dry_run)
    also = "The hosts see the files of this machine." + "".join(
        f"\n{container_engine()} runs {name} from {vm.image}, and fetches that if needed." for name, vm in topology.vms.items() if vm.image
    )
    if "yes" not in options and not agrees(dry_run.lines, dry_run.shells(), uses_own=uses_own, also=also):
        return 1
    with closing(RealNetwork(uses_own=uses_own)) as network:
        return _use(network, topology, options)


def _use(cloud: Cloud, topology: Topology, options: Options) -> int:
    build(topology, cloud, progress)
    return _converse(cloud, topology, options)


def _converse(cloud: Cloud, topology: Topology | None, options: Options) -> int:
    """Run the lines from -c or the standard input, or prompt for them on a terminal."""
    progress()
    with closing(_MappedPrompt(cloud, topology, _write_file, is_watched="json" not in options)) as prompt:
        return _read(prompt, options)


class _MappedPrompt(Prompt):
    """A prompt that, once the map is open, updates it after each line."""

    _map: LabMap | None = None

    def run(self, line: str) -> Outcome:
        self.open_map = self._open
        outcome = super().run(line)
        # Ignore failures, so that the map keeps its last state while the central node is stopped.
        with suppress(Mistake, Failed):
            if self._map is not None:
                self._map.follow()
        return outcome

    def _open(self) -> str:
        from pyovn.programs.subcommands.lab_map import LabMap

        self._map = self._map or LabMap(self.cloud)
        return self._map.address

    def close(self) -> None:
        if self._map is not None:
            self._map.close()


def _read(prompt: Prompt, options: Options) -> int:
    if "command" not in options and sys.stdin.isatty():
        return _ask(prompt, options)
    status = 0
    for line in map(str.strip, options.all("command") or sys.stdin):
        if line in EXIT:
            break
        if line and not line.startswith("#"):
            status = _run(prompt, line, options)
    return status


def _write_file(name: str, data: bytes) -> None:
    try:
        Path(name).expanduser().write_bytes(data)
    except OSError as error:
        raise Mistake(f"{name}: {error.strerror}") from None


def _run(prompt: Prompt, line: str, options: Options) -> int:
    outcome = prompt.run(line)
    if "json" in options:
        say(json.dumps({"line": line, "status": outcome.status, "out": outcome.out, "err": outcome.err}) + "\n")
    else:
        say(outcome.out)
        sys.stderr.write(outcome.err)
    return outcome.status


def _ask(prompt: Prompt, options: Options) -> int:
    """Read lines from the terminal, with history and Tab, until the end of input or `exit`."""
    history = Path.home() / HISTORY
    _prepare(prompt, history)
    sys.stdout.write(prompt.introduction())
    while True:
        try:
            line = input("lab> ")
            if line.strip() in EXIT:
                break
            _run(prompt, line, options)
        except KeyboardInterrupt:
            sys.stdout.write("\n")
        except EOFError:
            sys.stdout.write("\n")
            break
    with suppress(ImportError, OSError):
        import readline

        readline.write_history_file(history)
    return 0


def _prepare(prompt: Prompt, history: Path) -> None:
    """Set up line editing, where Python has it."""
    try:
        import readline
    except ImportError:
        return
    with suppress(OSError):
        readline.read_history_file(history)

    words: list[str] = []

    def complete(text: str, state: int) -> str | None:
        if not state:
            words[:] = prompt.complete(readline.get_line_buffer()[: readline.get_endidx()])
        return words[state] + " " * (not words[state].endswith("=")) if state < len(words) else None

    readline.set_completer(complete)
    readline.set_completer_delims(" ")
    readline.parse_and_bind("bind ^I rl_complete" if "libedit" in (readline.__doc__ or "") else "tab: complete")
