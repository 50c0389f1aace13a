"""Builds northbound rows as the clouds' sources write them."""

import shlex
from io import StringIO

from pyovn.cli import nbctl
from pyovn.cli.copies import ReadOnlyClient
from pyovn.commands.host import Host
from pyovn.diagnostics.model.database.scratch import rows_of, scratch
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.schemas import nb
from tests.commands.running import run_with


class Northbound(Host, ReadOnlyClient):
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
            assert nbctl.run(shlex.split(command), {}, out=output, err=output, connect=lambda target: self) == 0, (
                output.getvalue()
            )
        return self

    def database(self, schema, name):
        return scratch(nb, rows_of(nb, self.store))

    def why(self, question):
        output = StringIO()
        run_with("why", ["--nb=file", *question.split()], {}, out=output, err=output, connect=None, host=self)
        return output.getvalue()


def ids(**pairs):
    """The arguments that set `external_ids`. `k8s_` and `neutron_` stand for these clouds' prefixes."""
    keys = (key.replace("k8s_", "k8s.ovn.org/").replace("neutron_", "neutron:").replace("__", "-") for key in pairs)
    return " ".join(shlex.quote(f'external_ids:"{key}"="{value}"') for key, value in zip(keys, pairs.values()))


def port(switch, name, address, **marks):
    mac = ":".join(f"{int(part):02x}" for part in ("2", "0", *address.split(".")))
    marking = f" -- set Logical_Switch_Port {name} {ids(**marks)}" if marks else ""
    return (
        f"--may-exist ls-add {switch} -- lsp-add {switch} {name} -- lsp-set-addresses {name} '{mac} {address}'{marking}"
    )
