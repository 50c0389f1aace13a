"""`pyovn lab [TOPOLOGY]`: builds a network, and runs the lines of its prompt from a terminal, `-c` or the standard
input.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from functools import partial
from typing import TYPE_CHECKING

from pyovn.cli.options import Options
from pyovn.commands.call import Call
from pyovn.core.mistake import Failed, Mistake
from pyovn.core.printable import printable
from pyovn.lab.compute import Compute
from pyovn.lab.dry_run import DryRun
from pyovn.lab.lab_file import has_private_data, read_saved, resume
from pyovn.lab.network import Network
from pyovn.lab.page.encoding import PageError, decode
from pyovn.lab.prompt import Prompt
from pyovn.lab.real.limits import Exhausted, limited
from pyovn.lab.topology_file import SMALL, build, read
from pyovn.lab.unix.shell import Outcome
from pyovn.programs.lab.lines import read_lines
from pyovn.programs.lab.output import write_output
from pyovn.programs.lab.pages import LIMITS, load
from pyovn.programs.lab.terminal import agrees, progress, refuse, warn
from pyovn.topology.file import Topology
from pyovn.topology.formats import written

if TYPE_CHECKING:
    from pyovn.programs.lab.map import LabMap

Use = Callable[[Compute, Topology | None, Options], int]
"""Uses a network that has started, and returns the exit status."""


def open_prompt(file: str, options: Options, use: Use) -> int:
    """Open the prompt on the topology in `file`, or on the default topology. Returns the exit status."""
    try:
        with limited(*LIMITS):
            topology = read(decode(load(file)) if file else SMALL)
    except (OSError, PageError, Mistake, Exhausted) as error:
        return refuse(f"{file}: {error.strerror if isinstance(error, OSError) else error}")
    if not topology.content:
        warn(f"{printable(file)} is empty, so the network has only two hosts; see `pyovn lab --example`")
    try:
        if "real" in options:
            return _use_real(topology, options)
        network = Network()
        build(topology, network, progress, warn)
        return use(network, topology, options)
    except (Mistake, Failed) as error:
        return refuse(f"{file}: {error}".removeprefix(": ").strip())


def open_saved(file: str, options: Options, use: Use) -> int:
    """Open the prompt on a saved lab. Returns the exit status."""
    try:
        lab = read_saved(file)
        topology = None if lab.topology is None else read(written(lab.topology, as_yaml=False))
        network = resume(lab, progress)
    except (OSError, Mistake) as error:
        return refuse(f"{file}: {error.strerror if isinstance(error, OSError) else error}")
    return use(network, topology, options)


def open_copy(call: Call, options: Options, use: Use) -> int:
    """Open the prompt on a copy of the cloud whose databases `--nb` and `--sb` name. Returns the exit status."""
    from pyovn.programs.lab.copy import start_copy

    return use(start_copy(call), None, options)


def _use_real(topology: Topology, options: Options) -> int:
    from pyovn.lab.real.namespaces import check_machine, container_engine
    from pyovn.lab.real.real_network import RealNetwork

    check_machine()
    dry_run = DryRun()
    uses_own = not options.last("real", "")
    build(topology, dry_run)
    also = "The hosts see the files of this machine." + "".join(
        f"\n{container_engine()} runs {name} from {vm.image}, and fetches that if needed."
        for name, vm in topology.vms.items()
        if vm.image
    )
    if "yes" not in options and not agrees(dry_run.lines, dry_run.shells(), uses_own=uses_own, also=also):
        return 1
    with closing(RealNetwork(uses_own=uses_own)) as network:
        build(topology, network, progress, warn)
        return converse(network, topology, options)


def converse(cloud: Compute, topology: Topology | None, options: Options) -> int:
    """Run the lines from -c or the standard input, or prompt for them on a terminal."""
    progress()
    with closing(MappedPrompt(cloud, topology, partial(write_file, cloud), is_watched="json" not in options)) as prompt:
        return read_lines(prompt, options)


class MappedPrompt(Prompt):
    """A prompt that, once the map is open, updates it after each line."""

    _map: LabMap | None = None

    def run(self, line: str) -> Outcome:
        self.open_map = self._open
        outcome = super().run(line)
        if self._map is not None:
            self._map.follow()
        return outcome

    def _open(self) -> str:
        from pyovn.programs.lab.map import LabMap

        self._map = self._map or LabMap(self.cloud)
        return self._map.address

    def close(self) -> None:
        if self._map is not None:
            self._map.close()


def write_file(cloud: Compute, name: str, data: bytes) -> None:
    try:
        write_output(name, data, is_private=has_private_data(cloud))
    except OSError as error:
        raise Mistake(f"{name}: {error.strerror}") from None
