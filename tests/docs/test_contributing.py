"""The example of the guide for contributors works when it is applied to the source."""

import re
import shlex
import shutil
import subprocess
import sys

import pytest

from tests.docs.pages import ROOT

GUIDE = (ROOT / "docs/CONTRIBUTING.md").read_text()


@pytest.mark.long
@pytest.mark.essential
def test_new_northbound_option_gives_its_flow_only_to_the_switch_that_has_it(tmp_path):
    if not shutil.which("git"):
        pytest.skip("needs git")
    shutil.copytree(ROOT / "pyovn", tmp_path / "pyovn", ignore=shutil.ignore_patterns("*.so"))
    for patch in re.findall(r"```diff\n(.*?)```", GUIDE, re.DOTALL):
        subprocess.run(["git", "apply"], input=patch, text=True, cwd=tmp_path, check=True)

    _, *words = shlex.split(re.search(r"run `(pyovn lab .*drop_lldp.*)`", GUIDE)[1])
    command = [sys.executable, "-m", "pyovn.programs.pyovn", *words, "-c", "node1 ovn-sbctl lflow-list db"]
    flows = subprocess.check_output(command, cwd=tmp_path, text=True)
    assert flows.count("match=(eth.type == 0x88cc), action=(drop;)") == 1
    assert flows.count('Datapath: "') == 4
