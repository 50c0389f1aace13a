"""The two releases, and hosts that run their programs in a network namespace and a directory of their own."""

import os
import re
import subprocess
from itertools import count
from pathlib import Path

from tests import leftovers
from tests.docs.pages import ROOT
from tests.integration.needs import SYSTEM_PATH
from tests.waiting import PATIENCE_S

HERE = Path(__file__).parent
COMMIT = os.environ.get("PYOVN_PREVIOUS", "")
OLD = ROOT / f".venv/release-{COMMIT}"
NEW = ROOT / ".venv"
IS_INSTALLED = (OLD / ".installed").exists()

_numbers = count()


def git(*words):
    return subprocess.check_output(["git", *words], cwd=ROOT, text=True)


def old_file(path):
    return git("show", f"{COMMIT}:{path}")


def old_version():
    return re.search(r'__version__ = "(.*)"', old_file("pyovn/__init__.py"))[1]


def is_before(version):
    """Whether the previous release is older than `version`."""
    return list(map(int, old_version().split("."))) < list(map(int, version.split(".")))


class Host:
    """A machine without a link to any other. To upgrade it, assign `NEW` to `release`."""

    def __init__(self, release, folder):
        self.release = release
        self.folder = folder
        self.home = folder / "home"
        self.namespace = f"pyovnprevious{os.getpid()}-{next(_numbers)}"
        for name in ("home", "ovn", "openvswitch"):
            (folder / name).mkdir()
        subprocess.run(["ip", "netns", "add", self.namespace], check=True)
        self.must("ip link set lo up")

    def _environment(self):
        """Nothing is inherited, because a variable could name another package or database."""
        variables = {
            "PATH": f"{self.release}/bin:{SYSTEM_PATH}",
            "HOME": self.home,
            "TMPDIR": self.home,
            "LANG": "C.UTF-8",
            "BASH_ENV": HERE / "functions.sh",
            "PATIENCE_S": str(PATIENCE_S),
            "OVN_SYSCONFDIR": self.folder,
            "OVS_SYSCONFDIR": self.folder,
        }
        for kind in ("RUN", "DB", "LOG"):
            variables[f"OVN_{kind}DIR"] = self.folder / "ovn"
            variables[f"OVS_{kind}DIR"] = self.folder / "openvswitch"
        return variables

    def run(self, script):
        return subprocess.run(
            ["ip", "netns", "exec", self.namespace, "bash", "-e", "-o", "pipefail", "-c", script],
            env=self._environment(),
            cwd=self.home,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=3 * PATIENCE_S,
        )

    def must(self, script):
        done = self.run(script)
        assert done.returncode == 0, f"{self.release}: {script}\n{done.stdout}{done.stderr}"
        return done.stdout

    def build_network(self):
        self.must((HERE / "network.sh").read_text())

    def kill_daemons(self):
        with leftovers.Processes(leftovers.daemons(self.folder)) as daemons:
            daemons.kill()
