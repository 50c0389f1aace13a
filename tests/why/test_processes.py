"""The commands as processes: beside a running compiler, on files, on a server of another release, and watching."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from pyovn.cli.why.servers import ServedDatabase
from pyovn.programs.client import blocking
from tests.why.small_network import BASE

BIN = Path(sys.executable).parent


class Central:
    """ovn-central in a folder, with the small network and no hosts."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.env = {"PATH": f"{BIN}:{os.environ['PATH']}", **dict.fromkeys(("OVN_RUNDIR", "OVN_DBDIR", "OVS_RUNDIR"), str(folder))}

    def start(self) -> None:
        self.daemon = subprocess.Popen([BIN / "ovn-central", "--pidfile", "-vconsole:off"], env=self.env)
        while self.sh("ovn-nbctl --wait=sb sync").returncode and self.daemon.poll() is None:
            time.sleep(0.2)

    def stop(self) -> None:
        self.daemon.terminate()
        self.daemon.wait()

    def sh(self, line: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(line, shell=True, env=self.env, cwd=self.folder, capture_output=True, text=True, timeout=120, check=False)

    def ask(self, request: str) -> str:
        client = blocking.connect(f"unix:{self.folder}/ovn-central.{self.daemon.pid}.ctl")
        try:
            return client.call("pyovn/why", [request])
        finally:
            client.close()


@pytest.fixture(scope="module")
def central(tmp_path_factory):
    made = Central(tmp_path_factory.mktemp("why"))
    made.start()
    made.sh(f"ovn-nbctl --wait=sb {' -- '.join(BASE.strip().splitlines())}")
    yield made
    made.stop()


def test_compiler_servers_and_files_give_the_same_answer(central):
    remotes = [f"unix:{central.folder}/ovn{name}_db.sock" for name in ("nb", "sb")]
    status, text = json.loads(central.ask(json.dumps([remotes, ["vm1", "internet"], ["no-hosts"], []])))
    assert status == 0 and "passes:  all\n" in text
    for options in ("--no-hosts", "--no-hosts --direct", "--nb=ovnnb_db.db", "--no-hosts --nb=ovnnb_db.db --sb=ovnsb_db.db"):
        done = central.sh(f"pyovn why {options} vm1 internet")
        assert (done.returncode, done.stdout, done.stderr) == (0, text, ""), options
    declined = [remotes, ["any", "any"], [], []], [["unix:a", "unix:b"], ["vm1", "vm2"], [], []], [remotes, 7, 7, 7], "nonsense"
    assert [central.ask(json.dumps(each)) for each in declined] == [""] * 4


def test_watching_outlasts_the_server(central):
    (central.folder / "expected").write_text("must web db tcp/5432\nmust vm1 vm3\n")
    command = ["timeout", "300", BIN / "pyovn", "check", "--watch", "--no-hosts", "--json", central.folder / "expected"]
    with subprocess.Popen(command, env=central.env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as watcher:

        def report():
            return [(each["line"], each["result"]) for each in json.loads(watcher.stdout.readline())["results"]]

        try:
            assert report() == [(1, "ok"), (2, "ok")]
            central.sh("ovn-nbctl acl-add db to-lport 1 tcp drop")
            assert report() == [(1, "failed")]
            central.stop()
            central.start()
            central.sh("ovn-nbctl acl-del db")
            assert report() == [(1, "ok")]
        finally:
            watcher.terminate()


def test_the_map_draws_an_answer_on_the_right_one_of_two_switches(central):
    web = central.sh("ovn-nbctl get Logical_Switch web _uuid").stdout.strip()
    twin = central.sh("ovn-nbctl --wait=sb create Logical_Switch name=web").stdout.strip()
    with subprocess.Popen([BIN / "pyovn", "map", "--port=0"], env=central.env, stdout=subprocess.PIPE, text=True) as server:
        browser = HTTPConnection(urlsplit(server.stdout.readline()).netloc)

        def get(path):
            browser.request("GET", path)
            return json.load(browser.getresponse())

        try:
            assert any(web in get("/state")["picture"] or time.sleep(0.1) for _ in range(600))
            places = get("/why?from=vm1&to=internet&traffic=icmp")["places"]
            assert len(places) == 4 and places[0] == web and all(f'"{each}"' in get("/state")["picture"] for each in places)
        finally:
            browser.close()
            server.terminate()
            central.sh(f"ovn-nbctl --wait=sb ls-del {twin}")


def test_what_a_server_does_not_have_is_empty(central):
    client = blocking.connect(f"unix:{central.folder}/ovnnb_db.sock")
    server = ServedDatabase(client, "OVN_Northbound")
    assert server.fetch("Logical_Router", [[]], ("name", "later")) == [[{"name": "r1", "later": []}]]
    assert server.fetch("Later", [[]], ("name",)) == [[]]
    client.close()


def test_only_a_preview_loads_the_compiler(central):
    assert "lost for 3 pairs" in central.sh("ovn-nbctl --preview lr-route-del r1").stdout
    loaded = central.sh(f"{sys.executable} -X importtime -m pyovn.programs.ovn_nbctl lr-route-list r1")
    assert "0.0.0.0/0" in loaded.stdout and not any(word in loaded.stderr for word in (".why", ".reach", ".northd"))
