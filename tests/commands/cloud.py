"""A cloud's two databases in every form that the commands take, and a command line for each command that reads them."""

import gzip
import shlex
import shutil
import tarfile
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from pyovn.samples import SAMPLES
from tests.commands.running import run_pyovn
from tests.diagnostics.zones.nodes import node_files
from tests.runtime.processes import Place

OPERANDS = {
    "why": "--no-hosts any any tcp/80",
    "check": "--no-hosts --well-behaved {policy}",
    "outside": "",
    "problems": "",
    "preview": "ls-add added",
    "apply": "--diff {topology}",
    "export": "",
    "graph": "",
    "doctor": "",
    "undo": "--file={nb}",
    "lab": "-c show",
    "metrics": "",
}
"""`traffic` needs a switch, and `map` does not end, so they have tests of their own."""


class Cloud(NamedTuple):
    folder: Path
    place: Place
    """The directory of the server, which has both databases."""

    @property
    def names(self):
        """The values for the placeholders of a command line."""
        files = self.folder / "files"
        return {
            "nb": files / "nb.db",
            "sb": files / "sb.db",
            "directory": files,
            "archive": self.folder / "files.tgz",
            "server": f"unix:{self.place.folder}/both.sock",
            "policy": self.folder / "policy",
            "topology": self.folder / "added.toml",
            "home": self.folder,
        }

    def run(self, capsys, monkeypatch, command, sources):
        """The exit status, output and errors of a command. `sources` has options, and variables as `NAME=VALUE`."""
        words = shlex.split(f"{sources} {OPERANDS[command]}".format(**self.names))
        with monkeypatch.context() as patch:
            while words and words[0].partition("=")[0].isupper():
                patch.setenv(*words.pop(0).split("=", 1))
            return run_pyovn(command, words), *capsys.readouterr()


def small_databases():
    return node_files(1, nodes=(1,))


def sample_databases(name):
    return [gzip.decompress(min(SAMPLES[name].glob(f"*{kind}_db.db.gz")).read_bytes()) for kind in ("nb", "sb")]


@contextmanager
def served(folder, databases, *options):
    cloud = Cloud(folder, Place(folder / "server"))
    names = cloud.names
    names["directory"].mkdir()
    for kind, data in zip(("nb", "sb"), databases):
        names[kind].write_bytes(data)
    names["policy"].write_text("never internet any tcp/23\n")
    names["topology"].write_text("[switch.added]\n")
    with tarfile.open(names["archive"], "w:gz") as archive:
        archive.add(names["directory"], "files")
    shutil.copytree(names["directory"], cloud.place.folder)
    try:
        done = cloud.place.start("ovsdb-server", "nb.db", "sb.db", f"--remote=p{names['server']}", *options)
        assert done.returncode == 0, done.stderr
        yield cloud
    finally:
        cloud.place.end()
