"""Measure how soon a new container's packets pass on a host with many containers, with `ovn-cni` and with the CNI
project's `bridge`.

    python bench/containers.py [CONTAINERS [FOLDER]]

FOLDER contains the plugins `bridge` and `host-local` (default: /usr/lib/cni). The benchmark needs root, and runs in its
own namespaces. It times the plugin's process for ADD, and then a first ping to another container, including ARP. Lost
pings are counted. The first CONTAINERS containers are added without a pause, so that each ADD competes with the work
that earlier ADDs left to the daemons. `ovn-cni` is measured twice: with its defaults, and with DNS records and the host
as the gateway.
"""

from __future__ import annotations

import json
import os
import re
import statistics
import subprocess
import sys
import time
from pathlib import Path

RUNS = 40
OURS = Path(sys.executable).parent
START = """
mount -t tmpfs run /run; mount -t sysfs sysfs /sys; ip link set lo up
ovn-ctl start_northd; ovn-ctl join
ovn-nbctl ls-add ovn -- set Logical_Switch ovn other_config:subnet=10.5.0.0/16 other_config:ipv6_prefix=fd05::
ovn-nbctl lr-add r0 -- lrp-add r0 r0-ovn 02:00:00:00:05:01 10.5.0.1/16 fd05::1/64
ovn-nbctl --wait=hv lsp-add-router-port ovn ovn-r0 r0-ovn
"""
WITH_NAMES = {"name": "named", "switch": "ovn", "domain": "internal", "hostGateway": True}
BRIDGE = {
    "name": "linux",
    "isDefaultGateway": True,
    "ipam": {"type": "host-local", "subnet": "10.6.0.0/16", "dataDir": "/run/ipam"},
}


def sh(script: str) -> str:
    return subprocess.run(["sh", "-ec", script], stdout=subprocess.PIPE, text=True, check=True).stdout


def call(plugin: Path, config: dict[str, object], command: str, container: str) -> tuple[float, str]:
    """Run a CNI command. Returns its duration in ms and its output."""
    env = {
        "CNI_COMMAND": command,
        "CNI_CONTAINERID": container,
        "CNI_IFNAME": "eth0",
        "CNI_NETNS": f"/run/netns/{container}",
    }
    env["CNI_ARGS"] = f"IgnoreUnknown=1;K8S_POD_NAME={container}"
    text = json.dumps({"cniVersion": "1.0.0", "type": plugin.name, **config})
    start = time.perf_counter()
    done = subprocess.run(
        [plugin], env={**os.environ, **env, "CNI_PATH": str(plugin.parent)}, input=text, capture_output=True, text=True
    )
    if done.returncode:
        sys.exit(done.stdout + done.stderr)
    return 1000 * (time.perf_counter() - start), done.stdout


def measure(plugin: Path, config: dict[str, object], containers: int) -> None:
    names = [f"{config['name']}{number}" for number in range(containers + RUNS)]
    sh("; ".join(f"ip netns add {name}" for name in names))
    in_a_row, answers = zip(*(call(plugin, config, "ADD", name) for name in names[:containers]))
    peer = json.loads(answers[0])["ips"][0]["address"].partition("/")[0]
    added = []
    passed = []
    deleted = []
    for name in names[containers:]:
        added.append(call(plugin, config, "ADD", name)[0])
        if reply := re.search(r"time=([\d.]+)", sh(f"ip netns exec {name} ping -n -c 1 -W 2 {peer} || true")):
            passed.append(added[-1] + float(reply[1]))
        deleted.append(call(plugin, config, "DEL", name)[0])
        # Let the daemons finish this DEL, so that it does not delay the next ADD.
        time.sleep(0.1)
    figures = {
        "ADD": added,
        "until the first reply": passed,
        "DEL": deleted,
        "the last ADDs in a row": in_a_row[-RUNS:],
    }
    shown = (
        f"{what} {statistics.median(times):.0f} ms (at most {max(times):.0f})"
        for what, times in figures.items()
        if times
    )
    title = f"{plugin.name} ({config['name']})"
    print(
        f"{title}, medians of {RUNS} beside {containers}: {', '.join(shown)}; {RUNS - len(passed)} first pings lost",
        flush=True,
    )


def main(containers: str = "200", folder: str = "/usr/lib/cni") -> None:
    if os.geteuid():
        print("bench/containers.py needs root")
        return
    if os.getpid() != 1:
        os.execvp("unshare", ["unshare", "--net", "--mount-proc", "--pid", "--kill-child", sys.executable, *sys.argv])
    os.environ |= {
        f"{project}_{kind}DIR": "/run/ovn" for project in ("OVS", "OVN") for kind in ("RUN", "LOG", "DB", "SYSCONF")
    }
    os.environ["PATH"] = f"{OURS}:{os.environ['PATH']}"
    sh(START)
    measure(OURS / "ovn-cni", {"name": "ovn"}, int(containers))
    for number in range(int(containers)):
        call(OURS / "ovn-cni", {"name": "ovn"}, "DEL", f"ovn{number}")
    measure(OURS / "ovn-cni", WITH_NAMES, int(containers))
    sh("ovn-ctl stop_controller; ovs-ctl stop; ovn-ctl stop_northd")
    if Path(folder, "bridge").exists():
        measure(Path(folder, "bridge"), BRIDGE, int(containers))


if __name__ == "__main__":
    main(*sys.argv[1:])
