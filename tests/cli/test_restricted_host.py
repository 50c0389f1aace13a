"""An ovn-controller that connects over TLS with the RBAC role of a chassis, and receives only its own tenants' rows."""

from __future__ import annotations

import json
import shlex

import pytest

from pyovn.ovsdb.row import schema_of
from pyovn.schemas import vswitch
from tests.runtime.certificates import certify
from tests.runtime.processes import Place
from tests.waiting import eventually

pytestmark = pytest.mark.long


@pytest.fixture
def place(tmp_path):
    made = Place(tmp_path)
    yield made
    made.end()


def must(place, line):
    done = place.run(*shlex.split(line))
    assert done.returncode == 0, done.stderr
    return done.stdout


def tenant(name):
    return (
        f"-- ls-add {name}-net -- lsp-add {name}-net {name}-vm -- lsp-set-addresses {name}-vm '0a:00:00:00:00:01 "
        f"10.0.0.1' -- pg-add {name} {name}-vm -- acl-add {name} to-lport 1 'outport == @{name} "
        f"&& ip4.src == ${name}_ip4' allow-related "
    )


def plug(place, port):
    must(place, f"ovs-vsctl add-port br-int {port} -- set Interface {port} type=dummy external_ids:iface-id={port}")
    must(place, f"ovs-vsctl wait-until Interface {port} external_ids:ovn-installed=true")


def start(place, port):
    central = certify(place.folder, "central")
    host = certify(place.folder, "host1")
    identity = (
        f"--private-key={central.private_key}",
        f"--certificate={central.certificate}",
        f"--ca-cert={host.certificate}",
    )
    assert place.start("ovn-central", *identity).returncode == 0
    must(place, f"ovn-sbctl set-connection role=ovn-controller pssl:{port}:127.0.0.1")
    must(place, "ovn-nbctl --wait=sb " + "".join(map(tenant, ("first", "second", "foreign"))))
    (place.folder / "schema").write_text(json.dumps(schema_of(vswitch).to_json()))
    must(place, "ovsdb-tool create conf.db schema")
    assert place.start("ovsdb-server", "--remote=punix:db.sock", "conf.db").returncode == 0
    settings = (
        "system-id=host1",
        "ovn-encap-type=geneve",
        "ovn-encap-ip=192.0.2.1",
        f"ovn-remote=ssl:127.0.0.1:{port}",
    )
    must(
        place,
        "ovs-vsctl --no-wait init -- add-br br-int -- set Open_vSwitch . "
        + " ".join(f"external_ids:{each}" for each in settings),
    )
    must(place, f"ovs-vsctl --no-wait set-ssl {host.private_key} {host.certificate} {central.certificate}")
    assert place.start("ovs-vswitchd", "--enable-dummy=override", "--disable-system").returncode == 0
    assert place.start("ovn-controller", "-vjsonrpc:file:dbg").returncode == 0


def test_restricted_host_receives_new_tenants_without_permission_errors(place, reserved_port):
    start(place, reserved_port)
    plug(place, "first-vm")
    log = place.folder / "ovn-controller.log"
    assert "first_ip4" in log.read_text() and "second" not in log.read_text()
    plug(place, "second-vm")
    must(place, "ovn-nbctl --wait=hv lsp-set-addresses second-vm '0a:00:00:00:00:01 10.0.0.77'")
    assert "nw_src=10.0.0.77" in must(place, "ovs-ofctl dump-flows br-int")
    must(place, "ovs-vsctl del-port second-vm")
    must(place, "ovn-nbctl wait-until Logical_Switch_Port second-vm up=false")
    eventually(lambda: "10.0.0.77" not in must(place, "ovs-ofctl dump-flows br-int"))
    place.stop("ovn-controller")
    assert must(place, "ovn-sbctl --bare --columns=name list Chassis") == ""
    assert "foreign-vm" not in log.read_text() and "permission error" not in log.read_text()
