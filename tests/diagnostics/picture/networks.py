"""Builds test databases from `ovn-nbctl` and `ovn-sbctl` command lines."""

from __future__ import annotations

from shlex import split

from pyovn.northd.northd import Northd
from pyovn.ovsdb.client.local import Local
from tests.cli.beside import Bench

ROUTED = """
ovn-sbctl chassis-add hv1 geneve 192.0.2.1
ovn-sbctl chassis-add hv2 geneve 192.0.2.2
ovn-nbctl ls-add public -- lsp-add-localnet-port public ln physnet
ovn-nbctl ls-add web -- ls-add db -- lr-add r1
ovn-nbctl lrp-add r1 r1-public 02:00:00:00:00:01 203.0.113.1/24 -- lrp-set-gateway-chassis r1-public hv1
ovn-nbctl lrp-add r1 r1-web 02:00:00:00:00:02 10.0.1.1/24 -- lrp-add r1 r1-db 02:00:00:00:00:03 10.0.2.1/24
ovn-nbctl lsp-add public public-r1 -- lsp-set-type public-r1 router -- lsp-set-options public-r1 router-port=r1-public
ovn-nbctl lsp-add web web-r1 -- lsp-set-type web-r1 router -- lsp-set-options web-r1 router-port=r1-web
ovn-nbctl lsp-add db db-r1 -- lsp-set-type db-r1 router -- lsp-set-options db-r1 router-port=r1-db
ovn-nbctl lsp-add web vm1 -- lsp-set-addresses vm1 "02:00:00:00:01:01 10.0.1.10"
ovn-nbctl lsp-add web vm2 -- lsp-set-addresses vm2 "02:00:00:00:01:02 10.0.1.11"
ovn-nbctl lsp-add db vm3 -- lsp-set-addresses vm3 "02:00:00:00:02:01 10.0.2.10" -- lsp-set-enabled vm3 disabled
ovn-nbctl set Logical_Switch_Port vm2 external_ids:a=b -- set Logical_Switch_Port vm3 external_ids:a=b
ovn-sbctl set Chassis hv2 other_config:ovn-bridge-mappings=physnet:br-ex hostname=node2
ovn-sbctl set Chassis hv1 other_config:ovn-bridge-mappings=physnet:br-ex
ovn-sbctl lsp-bind vm1 hv1
ovn-sbctl lsp-bind cr-r1-public hv1
"""
"""Commands for two hosts, a router with a gateway, and three VMs: one is bound, and the other two have `external_ids`
as if from a cloud management system.
"""


class Databases:
    """A northbound and a southbound database, with ovn-northd between them."""

    def __init__(self, commands: str = "") -> None:
        self.bench = Bench()
        databases = self.bench.client.databases
        self.nb, self.sb = (Local(databases[name]) for name in ("OVN_Northbound", "OVN_Southbound"))
        self._northd = Northd(Local(databases["OVN_Northbound"]), Local(databases["OVN_Southbound"]))
        self.run(commands)

    def run(self, commands: str) -> None:
        """Run command lines, and let ovn-northd process each one."""
        for line in commands.strip().splitlines():
            program, *words = split(line)
            result = self.bench.run(program, *words)
            assert result.status == 0, f"{line}: {result.err}"
            self._northd.tick(0.0)
