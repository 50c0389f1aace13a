"""The map of 1,000 tenants, with real servers and a real browser. `pytest -s` prints the time of each step."""

import os
import subprocess
import sys
from contextlib import ExitStack, closing
from pathlib import Path
from urllib.request import urlopen

import pytest

from pyovn.command_io import blocking
from tests.diagnostics.map.browser import PROGRAM, Page
from tests.diagnostics.map.tenants import northbound, southbound, visit
from tests.diagnostics.why.central_process import Central
from tests.leftovers import children
from tests.waiting import eventually

TENANTS = 1000
HOSTS = 50


def cpu_s(pid):
    """The processor time of a process and its descendants."""
    try:
        ticks = sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]))
        return ticks / os.sysconf("SC_CLK_TCK") + sum(map(cpu_s, children(pid)))
    except OSError:
        return 0.0


def transact(central, name, database, operations):
    with closing(blocking.connect(f"unix:{central.folder}/ovn{name}_db.sock")) as client:
        assert not [result for result in client.call("transact", [database, *operations]) if "error" in result]
    eventually(lambda: not central.sh("ovn-nbctl --wait=sb --timeout=100 sync").returncode)


@pytest.mark.skipif(not PROGRAM, reason="Chromium")
def test_map_of_1000_tenants_is_readable_and_interactive(tmp_path):
    central = Central(tmp_path)
    with ExitStack() as stack:
        central.start()
        stack.callback(central.stop)
        transact(central, "nb", "OVN_Northbound", northbound(TENANTS))
        transact(central, "sb", "OVN_Southbound", southbound(TENANTS, HOSTS))
        command = [Path(sys.executable).parent / "pyovn", "map", "--port=0"]
        server = stack.enter_context(subprocess.Popen(command, env=central.env, stdout=subprocess.PIPE, text=True))
        stack.callback(server.terminate)
        address = server.stdout.readline().strip()
        eventually(lambda: urlopen(f"{address}metrics").read().count(b'bound"} 1\n') == 2)
        page = stack.enter_context(closing(Page(tmp_path / "browser")))
        print(f"the map's start: {cpu_s(server.pid):.2f} s of CPU")
        before = cpu_s(os.getpid())
        for step, seconds in visit(page, address, TENANTS):
            print(
                f"{step}: {seconds:.2f} s, and {cpu_s(os.getpid()) - before:.2f} s of CPU in the browser "
                "and all servers",
                flush=True,
            )
            page.shot(tmp_path / f"{step}.png")
            before = cpu_s(os.getpid())
