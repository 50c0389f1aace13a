"""`load` and `save`: a lab from a topology file or a saved lab, and a saved lab from a running one."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pyovn.lab import topology_file
from pyovn.lab.network import Network
from pyovn.runtime.io.private_files import write_copy

if TYPE_CHECKING:
    from pyovn.lab.compute import Compute
    from pyovn.lab.saved.file import SavedLab

SUFFIX = ".lab"

# The functions below import the modules for saved labs and for copies of clouds only when they need them, because most
# labs do not.


def load(topology: str | Path) -> Network:
    """Build the simulated network of a topology file, given as its text or path, or start a saved lab, given as its
    path. Raises `Mistake` if the file is invalid.
    """
    if is_saved_lab(str(topology)):
        return resume(read_saved(topology))
    return topology_file.load(topology)


def read_saved(path: str | Path) -> SavedLab:
    """Read a saved lab, and check that it is whole. Raises `Mistake` or `OSError`."""
    from pyovn.lab.saved.damage import check
    from pyovn.lab.saved.file import read

    with Path(path).open("rb") as file:
        lab = read(file)
    check(lab)
    return lab


def is_saved_lab(path: str) -> bool:
    """Whether a path ends in `.lab`, or names a regular file that has a saved lab."""
    if "\n" in path:
        return False
    if path.lower().endswith(SUFFIX):
        return True
    if not os.path.isfile(path):
        return False
    from pyovn.lab.saved.file import has_saved_lab

    try:
        with open(path, "rb") as file:
            return has_saved_lab(file)
    except OSError:
        return False


def resume(lab: SavedLab, progress: Callable[[str], None] = lambda text: None) -> Network:
    """Start the network of a saved lab. Raises `Mistake`."""
    if lab.copy is not None:
        from pyovn.lab.cloud_copy.importing import resume_copy

        return resume_copy(lab, progress)
    from pyovn.lab.saved.loading import seed_for, start_saved

    return start_saved(lab, Network(seed=seed_for(lab)), progress)


def save(network: Network, path: str | Path) -> list[str]:
    """Write a network to a file whose name ends in `.lab`.

    Returns a phrase for each part that the file lacks, such as a running server.
    """
    data, lost = saved(network)
    write_copy(str(path), data, is_private=has_private_data(network))
    return lost


def has_private_data(network: Compute) -> bool:
    """Whether the network is the copy of a real cloud, whose files other users must not be able to read."""
    from pyovn.lab.cloud_copy.network import CloudCopy

    return isinstance(network, CloudCopy)


def saved(network: Network, topology: dict[str, Any] | None = None) -> tuple[bytes, list[str]]:
    """The contents of the file that `save` writes, and its result."""
    from pyovn.lab.cloud_copy.importing import describe_copy
    from pyovn.lab.cloud_copy.network import CloudCopy
    from pyovn.lab.saved.file import encode
    from pyovn.lab.saved.saving import describe_network, not_kept

    with network.lock:
        network.catch_up()
        lab = describe_network(network)
        lab.topology = topology
        restarted_servers = set()
        if isinstance(network, CloudCopy):
            lab.copy = describe_copy(network)
            restarted_servers = network.backend_servers()
        return encode(lab), not_kept(network, restarted_servers)
