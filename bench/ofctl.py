"""`ovs-ofctl` as a whole process: short commands, and `dump-flows` of many flows. Where `PYOVN_REFERENCE` names
upstream's programs, each ovs-ofctl is run against each ovs-vswitchd.

    python bench/ofctl.py [FLOWS [ours|reference]]

The flows are like OVN's, and each has its own cookie and address. Each figure is the best elapsed and CPU time of
several runs.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from startup import OURS, children_cpu_s, find_program, shown

from pyovn.schemas.__main__ import write

FLOW = "priority=10,tcp,tp_dst=80 actions=load:1->reg0,output:2"
SHORT = (["show", "br0"], ["add-flow", "br0", FLOW], ["dump-flows", "br0"])
KINDS = (
    "table=35,priority=50,metadata={switch},dl_dst={mac} actions=load:{port}->reg15,resubmit(,39)",
    "table=73,priority=90,ip,reg14={port},metadata={switch},dl_src={mac},nw_src={ip} actions=load:0->reg10[12]",
    (
        "table=17,priority=2002,tcp,reg0=0x80/0x80,metadata={switch},nw_src={ip},tp_dst={port} "
        "actions=load:1->xreg4[48],resubmit(,18)"
    ),
    "table=66,priority=100,reg0={number},reg15={port},metadata={switch} actions=mod_dl_dst:{mac},load:1->reg10[6]",
    (
        "table=15,priority=100,ct_state=+new+trk,ip,metadata={switch},nw_dst={ip} "
        "actions=ct(commit,table=16,zone=reg11[0..15],nat)"
    ),
)


def flows(count: int) -> Iterator[str]:
    """The lines of a file of flows."""
    for number in range(count):
        mac = (10 << 40 | number).to_bytes(6).hex(":")
        ip = ".".join(map(str, (10 << 24 | number).to_bytes(4)))
        text = KINDS[number % len(KINDS)].format(number=number, switch=number // 400, port=number % 400, mac=mac, ip=ip)
        yield f"cookie={number * 2654435761 % 2**32},{text}\n"


@contextmanager
def bridge(programs: Path) -> Iterator[Path]:
    """Run ovsdb-server and ovs-vswitchd from `programs`, with an empty bridge br0, during the block.

    Yields their run directory.
    """
    with tempfile.TemporaryDirectory() as folder, ExitStack() as running:
        os.environ.update(dict.fromkeys(("OVS_RUNDIR", "OVS_LOGDIR", "OVS_DBDIR"), folder))
        write(Path(folder))
        subprocess.run(
            [find_program(programs, "ovsdb-tool"), "create", f"{folder}/conf.db", f"{folder}/vswitch.ovsschema"],
            check=True,
        )
        for name, *words in (
            ("ovsdb-server", f"--remote=punix:{folder}/db.sock"),
            ("ovs-vswitchd", "--enable-dummy", "--disable-system"),
        ):
            running.callback(
                running.enter_context(
                    subprocess.Popen([find_program(programs, name), "-vconsole:off", *words])
                ).terminate
            )
        settings = ["--", "set", "bridge", "br0", "datapath_type=dummy", "fail_mode=secure"]
        subprocess.run(
            [find_program(programs, "ovs-vsctl"), "--retry", "--timeout=60", "init", "--", "add-br", "br0", *settings],
            check=True,
        )
        yield Path(folder)


def best_ms(command: list[str | Path], runs: int) -> tuple[float, float]:
    """The shortest elapsed time and the shortest CPU time of several runs of a command."""
    times = []
    works = []
    for _ in range(runs):
        start = time.perf_counter()
        before = children_cpu_s()
        subprocess.run(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
        times.append(time.perf_counter() - start)
        works.append(children_cpu_s() - before)
    return min(times) * 1e3, min(works) * 1e3


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 100_000
    folders = {"ours": OURS} | (
        {"reference": Path(os.environ["PYOVN_REFERENCE"])} if "PYOVN_REFERENCE" in os.environ else {}
    )
    clients = {name: find_program(folder, "ovs-ofctl") for name, folder in folders.items()}

    def measure(words: list[str], runs: int) -> None:
        figures = (f"{name} {shown(best_ms([client, *words], runs))}" for name, client in clients.items())
        print(f"  {' '.join(words[: words.index('br0')]):24}", *figures, sep="   ", flush=True)

    print(f"bare python -I -S {shown(best_ms([sys.executable, '-I', '-S', '-c', 'pass'], 15))}")
    for switch in sys.argv[2:] or folders:
        with bridge(folders[switch]) as folder:
            print(f"switch: {switch}, one flow")
            for words in SHORT:
                measure(words, 15)
            (folder / "flows").write_text("".join(flows(count)))
            loader = clients.get("reference", clients["ours"])
            subprocess.run([loader, "-voff", "--bundle", "add-flows", "br0", folder / "flows"], check=True)
            print(f"switch: {switch}, {count} flows")
            for version in ("10", "15"):
                measure([f"-OOpenFlow{version}", "dump-flows", "br0"], 2)


if __name__ == "__main__":
    main()
