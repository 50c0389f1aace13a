"""The adapters on less common rows, which are built here as the clouds' sources write them."""

import shlex
from io import StringIO

import pytest

from pyovn.cli import nbctl
from pyovn.cli.copies import ReadOnlyClient, rows_of, scratch
from pyovn.cli.why import ask
from pyovn.cli.why.invocation import HostAccess
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.schemas import nb


class Northbound(HostAccess, ReadOnlyClient):
    """A northbound database that commands of ovn-nbctl fill, and that `pyovn why` reads as a file."""

    def __init__(self, *commands):
        self.store = scratch(nb)
        ReadOnlyClient.__init__(self, self.store.database, "")
        self.add(*commands)

    def call(self, method, params, /):
        return transact_json(self.store.database, params[1:]) if method == "transact" else super().call(method, params)

    def add(self, *commands):
        for command in commands:
            output = StringIO()
            assert nbctl.run(shlex.split(command), {}, out=output, err=output, connect=lambda target: self) == 0, output.getvalue()
        return self

    def database(self, schema, name):
        return scratch(nb, rows_of(nb, self.store))

    def why(self, question):
        output = StringIO()
        ask.run(["--nb=file", *question.split()], {}, out=output, err=output, connect=None, host=self)
        return output.getvalue()


def ids(**pairs):
    """The arguments that set `external_ids`. `k8s_` and `neutron_` stand for these clouds' prefixes."""
    keys = (key.replace("k8s_", "k8s.ovn.org/").replace("neutron_", "neutron:").replace("__", "-") for key in pairs)
    return " ".join(shlex.quote(f'external_ids:"{key}"="{value}"') for key, value in zip(keys, pairs.values()))


def port(switch, name, address, **marks):
    mac = ":".join(f"{int(part):02x}" for part in ("2", "0", *address.split(".")))
    marking = f" -- set Logical_Switch_Port {name} {ids(**marks)}" if marks else ""
    return f"--may-exist ls-add {switch} -- lsp-add {switch} {name} -- lsp-set-addresses {name} '{mac} {address}'{marking}"


def two_pods(role):
    """Two pods on the default network, and on a user-defined one."""
    commands = []
    for number, pod in enumerate(("web", "db"), 3):
        commands.append(port("node1", f"shop_{pod}", f"10.244.0.{number}", namespace="shop", pod="true"))
        commands.append(port("blue", f"shop.blue_shop_{pod}", f"192.168.0.{number}", namespace="shop", pod="true", k8s_nad="shop/blue"))
    return Northbound(*commands, f"set Logical_Switch blue {ids(k8s_network='blue', **({'k8s_role': role} if role else {}))}")


@pytest.mark.parametrize(("role", "said"), [("primary", "switch blue"), ("secondary", "switch node1"), ("", "shop/web fits 2 ports")])
def test_name_of_a_pod_means_its_port_on_the_primary_network(role, said):
    assert said in two_pods(role).why("shop/web db")


def test_ambiguous_address_lists_the_names_in_dns():
    northbound = Northbound()
    for switch, name in (("red", "frontend"), ("blue", "backend")):
        northbound.add(port(switch, f"id-of-{switch}", "10.0.0.5", neutron_revision_number=1))
        northbound.add(f"-- --id=@d create DNS records:{name}=10.0.0.5 -- add Logical_Switch {switch} dns_records @d")
    assert "id-of-blue (backend), id-of-red (frontend)" in northbound.why("10.0.0.5 internet")
