"""A whole network starts, forwards and stops in a user namespace, and on Python builds that lack some functions of
`os`.
"""

import os
import select
import subprocess
import sys
from pathlib import Path

import pytest

from pyovn.runtime.process.descriptors import pidfd_open
from tests.integration.needs import SYSTEM_PATH, need
from tests.waiting import PATIENCE_S

pytestmark = [pytest.mark.integration, pytest.mark.long]

NETWORK = """
mount -t tmpfs none /run; ip link set lo up
for project in OVS OVN; do for kind in RUN LOG DB SYSCONF; do export "${project}_${kind}DIR=/run/$project/$kind"; done; done
ovn-ctl start_northd
ovn-ctl join
ovn-nbctl ls-add net0
for n in 1 2; do
    ovn-nbctl lsp-add net0 vm$n -- lsp-set-addresses vm$n "02:00:00:00:00:0$n 10.0.0.$n"
    ovs-vsctl add-port br-int vm$n -- set interface vm$n type=internal external_ids:iface-id=vm$n
    ip netns add vm$n; ip link set vm$n netns vm$n
    ip -n vm$n link set vm$n address 02:00:00:00:00:0$n up; ip -n vm$n address add 10.0.0.$n/24 dev vm$n
    ovn-nbctl wait-until Logical_Switch_Port vm$n up=true
done
ovn-nbctl --wait=hv sync
ip netns exec vm1 sh "$PINGS" 3 -i 0.2 10.0.0.2
ovs-vsctl show
ovn-ctl stop_controller; ovs-ctl stop; ovn-ctl stop_northd
test -z "$(find /run -name '*.pid')"
! grep -E 'Traceback|[|](ERR|EMER)[|]' /run/*/LOG/*.log
"""  # noqa: E501

PORTABLE_PYTHON = """
import os, socket
for name in ("memfd_create", "pidfd_open"):
    vars(os).pop(name, None)
vars(socket).pop("TCP_NOTSENT_LOWAT", None)
"""


def run_network(*namespaces, programs=Path(sys.executable).parent, **variables):
    private = ["unshare", *namespaces, "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    env = {"PATH": f"{programs}:{SYSTEM_PATH}", "PINGS": str(Path(__file__).with_name("pings.sh")), **variables}
    done = subprocess.run(
        [*private, "sh", "-ec", NETWORK], env=env, capture_output=True, text=True, timeout=5 * PATIENCE_S, check=False
    )
    assert done.returncode == 0 and "error:" not in done.stdout, done.stdout + done.stderr


def test_network_runs_in_a_user_namespace():
    need("unshare")
    if subprocess.run(["unshare", "--map-root-user", "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs the right to make user namespaces")
    run_network("--map-root-user")


def test_network_runs_without_the_names_that_portable_builds_of_python_lack(tmp_path):
    need("unshare")
    (tmp_path / "sitecustomize.py").write_text(PORTABLE_PYTHON)
    run_network(PYTHONPATH=str(tmp_path))


def test_process_exit_is_detected_without_pidfd_open(monkeypatch):
    """The launchers of ovn-ctl and ovs-ctl ignore PYTHONPATH, so the previous test does not cover their fallback for a
    missing `os.pidfd_open`.
    """
    monkeypatch.delattr(os, "pidfd_open", raising=False)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child, open(pidfd_open(child.pid)) as process:
        assert not select.select([process], [], [], 0)[0]
        child.stdin.close()
        assert select.select([process], [], [], PATIENCE_S)[0]
    with pytest.raises(ProcessLookupError):
        pidfd_open(child.pid)
