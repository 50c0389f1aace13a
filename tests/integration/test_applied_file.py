"""The company's file on real daemons, pyovn's and upstream's: real clients use it while it is edited."""

import os
import re
import shlex
import sys
from contextlib import closing
from pathlib import Path

import pytest

from pyovn.lab.real.real_network import RealNetwork
from pyovn.lab.topology_file import build, read
from tests.integration import needs
from tests.topology.bed import COMPANY
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

PYOVN = Path(sys.executable).with_name("pyovn")
ECHO = f"{sys.executable} -S {Path(__file__).with_name('lasting_echo.py')}"
HOSTS = 'hosts = ["h1", "h2", "h3"]\nphysical.physnet1.router = "203.0.113.1/24"'
VMS = {"web1": "h3", "web2": "h2", "db1": "h1", "files": "h3"}
EDITED = (
    COMPANY.replace('["web1", "web2", "db1"]', '["web0", "web1", "web2", "db1"]')
    .replace('"tcp/5432 from shop_web"', '"tcp/5432 from shop_web", "tcp/3306 from web1"')
    .replace('allow_in = ["icmp", "tcp/80"], log = true }\n\n', 'allow_in = ["icmp"], log = true }\n\n')
)


@pytest.fixture(params=["pyovn", pytest.param("upstream", marks=pytest.mark.reference)])
def net(request, monkeypatch):
    needs.need("unshare", "nsenter", "curl", "dig")
    if request.param == "upstream":
        reference = os.environ["PYOVN_REFERENCE"]
        monkeypatch.setenv("PATH", f"{reference}/bin:{reference}/sbin:{os.environ['PATH']}")
    with closing(RealNetwork(uses_own=request.param == "pyovn")) as network:
        build(read(HOSTS), network)
        assert ("pyovn" in network.must("h1", "ovn-appctl -t ovn-northd version")) == (request.param == "pyovn")
        yield network


def apply(net, directory, text, options="--yes --wait"):
    (directory / "net.toml").write_text(text)
    return net.sh("h1", f"{PYOVN} apply {options} {directory}/net.toml")


def page_at(net, client, address):
    return net.sh(client, f"curl -s -m 3 http://{address}/").out


def serve(net, directory, vm, port):
    home = directory / f"{vm}-{port}"
    home.mkdir()
    (home / "index.html").write_text(vm)
    # The server's own look-up of its name would wait for a name server.
    program = (
        "import http.server as h, socket as s, socketserver as t; t.TCPServer.address_family = s.AF_INET6; "
        f"t.ThreadingTCPServer(('::', {port}), h.SimpleHTTPRequestHandler).serve_forever()"
    )
    net.must(vm, f"cd {home} && {sys.executable} -c {shlex.quote(program)} >/dev/null 2>&1 &")


def connection(net, directory, client, address):
    """Opens a TCP connection, and returns a function that tells whether it still works."""
    home = directory / f"from-{client}"
    home.mkdir()
    net.must(client, f"{ECHO} connect {address} 5432 {home} >/dev/null 2>&1 &")

    def works():
        answer = home / "answer"
        answer.unlink(missing_ok=True)
        (home / "ask").touch()
        return eventually(lambda: answer.exists() and answer.read_text()) == "yes"

    return works


def test_company_works_from_its_file_and_an_edit_disturbs_nobody(net, tmp_path):
    done = apply(net, tmp_path, COMPANY)
    assert (done.status, done.err) == (0, ""), done
    vms = {name: net.vm(name, port=name, host=host) for name, host in VMS.items()}
    db4, db6 = map(str, vms["db1"].addresses)
    net.must("physnet1", "ip address add 2001:db8:ff::1/64 dev eth0 nodad")
    net.must("physnet1", "ip route add 2001:db8:a::/48 via 2001:db8:ff::10")
    for vm, port in (("web1", 80), ("files", 80), ("db1", 3306)):
        serve(net, tmp_path, vm, port)
    net.must("db1", f"{ECHO} serve 5432 >/dev/null 2>&1 &")

    assert "mtu 1442" in net.must("web1", "ip link") and "default via 10.1.0.1" in net.must("web1", "ip route")
    eventually(lambda: "proto ra" in net.must("web1", "ip -6 route"))
    assert net.must("web1", "dig +short @198.51.100.53 db1.shop.internal AAAA").strip() == db6
    assert net.must("web1", f"dig +short @198.51.100.53 -x {db4}").strip() == "db1.shop.internal."
    eventually(lambda: page_at(net, "physnet1", "203.0.113.20") == "files")
    eventually(lambda: page_at(net, "physnet1", f"[{vms['web1'].addresses[1]}]") == "web1")
    # Nothing listens on web2, so its health check fails.
    eventually(lambda: all(page_at(net, "physnet1", "203.0.113.80") == "web1" for _ in range(8)))
    assert not page_at(net, "web1", f"{db4}:3306")
    works = connection(net, tmp_path, "web1", db4)
    assert works()

    net.must("web2", f"ping -q -i 0.05 -w 100 203.0.113.1 >{tmp_path}/pings 2>&1 & echo $! >{tmp_path}/pid")
    assert apply(net, tmp_path, EDITED).status == 0
    assert works()
    assert page_at(net, "web1", f"{db4}:3306") == page_at(net, "web1", f"[{db6}]:3306") == "db1"
    assert not page_at(net, "web2", f"{db4}:3306") and not page_at(net, "physnet1", "203.0.113.20")
    assert net.vm("web0", port="web0").ping(db4, 3)
    net.must("web2", f"kill -QUIT $(cat {tmp_path}/pid)")
    counts = eventually(lambda: re.search(r"(\d+)/(\d+) packets", (tmp_path / "pings").read_text()))
    received, sent = map(int, counts.groups())
    # The last request may still be on its way.
    assert sent > 1 and received >= sent - 1
    assert apply(net, tmp_path, EDITED, "--diff").out == "No changes.\n"
