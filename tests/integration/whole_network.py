"""Starts a whole network in a process of its own, whose environment the test chooses."""

import subprocess
import sys
from pathlib import Path

from tests.integration.needs import SYSTEM_PATH
from tests.waiting import PATIENCE_S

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


def run_network(*namespaces, programs=Path(sys.executable).parent, **variables):
    private = ["unshare", *namespaces, "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    env = {"PATH": f"{programs}:{SYSTEM_PATH}", "PINGS": str(Path(__file__).with_name("pings.sh")), **variables}
    done = subprocess.run(
        [*private, "sh", "-ec", NETWORK], env=env, capture_output=True, text=True, timeout=5 * PATIENCE_S, check=False
    )
    assert done.returncode == 0 and "error:" not in done.stdout, done.stdout + done.stderr
