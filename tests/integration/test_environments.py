"""A whole network starts, forwards and stops in a user namespace, and on Python builds that lack some functions of
`os`.
"""

import select
import subprocess

import pytest

from pyovn.runtime.process.descriptors import pidfd_open
from tests.integration.needs import need
from tests.integration.whole_network import run_network
from tests.waiting import PATIENCE_S

pytestmark = [pytest.mark.integration, pytest.mark.long]


PORTABLE_PYTHON = """
import os, socket
for name in ("memfd_create", "pidfd_open"):
    vars(os).pop(name, None)
vars(socket).pop("TCP_NOTSENT_LOWAT", None)
"""


def test_network_runs_in_a_user_namespace():
    need("unshare")
    if subprocess.run(["unshare", "--map-root-user", "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs the right to make user namespaces")
    run_network("--map-root-user")


def test_network_runs_without_the_names_that_portable_builds_of_python_lack(tmp_path):
    need("unshare")
    (tmp_path / "sitecustomize.py").write_text(PORTABLE_PYTHON)
    run_network(PYTHONPATH=str(tmp_path))


def test_process_exit_is_detected_by_its_descriptor():
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child, open(pidfd_open(child.pid)) as process:
        assert not select.select([process], [], [], 0)[0]
        child.stdin.close()
        assert select.select([process], [], [], PATIENCE_S)[0]
    with pytest.raises(ProcessLookupError):
        pidfd_open(child.pid)
