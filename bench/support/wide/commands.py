"""The command lines of the northbound database and its files, on a campus."""

from __future__ import annotations

import shlex
from collections.abc import Callable

from support.wide.shapes import Shape, campus, ip, mac
from support.wide.site import COMMAND, Group, Site


def set_up(site: Site, shape: Shape) -> None:
    site.serve("nb")
    site.run("ovn-nbctl init")
    site.transact("nb", campus(shape))


GROUP = Group("commands", set_up)

for _words in (
    "ls-list",
    "show",
    "lsp-list sw0",
    "lr-nat-list r",
    "lr-route-list r",
    "acl-list team0",
    "list Logical_Switch_Port",
    "--format=json list Logical_Switch_Port",
    "find Logical_Switch_Port 'external_ids:\"neutron:port_name\"=port-7'",
):
    GROUP.command(f"ovn-nbctl {_words}", f"ovn-nbctl {_words}", "nb")
for _words in ("list-dbs", "get-schema-version", "dump", "--format=json dump", "backup"):
    GROUP.command(f"ovsdb-client {_words}", f"ovsdb-client {_words} unix:ovnnb_db.sock", "nb")
for _words in ("db-name nb.db", "needs-conversion nb.db ovn-nb.ovsschema", "show-log nb.db"):
    GROUP.command(f"ovsdb-tool {_words}", f"ovsdb-tool {_words}")

Commands = Callable[[int], tuple[str, str]]
"""For a number, the command that adds an item and the one that deletes it."""

IN_ONE_CALL: dict[str, Commands] = {
    "ports": lambda n: (f"lsp-add sw0 p{n} -- lsp-set-addresses p{n} '{mac(n, 6)} {ip(n, 11)}'", f"lsp-del p{n}"),
    "NAT rules": lambda n: (
        f"lr-nat-add r dnat_and_snat {ip(n, 21)} {ip(n, 11)}",
        f"lr-nat-del r dnat_and_snat {ip(n, 21)}",
    ),
    "routes": lambda n: (f"lr-route-add r {ip(n * 256, 40)}/24 10.0.0.9", f"lr-route-del r {ip(n * 256, 40)}/24"),
    "policies": lambda n: (
        f"lr-policy-add r 100 ip4.src=={ip(n, 11)} drop",
        f"lr-policy-del r 100 ip4.src=={ip(n, 11)}",
    ),
    "ACLs": lambda n: (
        f"acl-add all to-lport 900 ip4.src=={ip(n, 11)} drop",
        f"acl-del all to-lport 900 ip4.src=={ip(n, 11)}",
    ),
    "load balancers": lambda n: (
        f"lb-add lb{n} {ip(n + 1, 20)}:80 {ip(n, 11)}:80 -- ls-lb-add sw0 lb{n}",
        f"lb-del lb{n}",
    ),
}


def in_one_call(title: str, commands: Commands) -> None:
    @GROUP.case(f"size/10 {title} in one call")
    def case(site: Site, shape: Shape) -> None:
        for step, lines in zip(("add", "delete"), zip(*map(commands, range(shape.tenth)))):
            words = shlex.split(" -- ".join(lines))
            with site.timed(step, COMMAND, "nb"):
                site.run(["ovn-nbctl", *words])


for _title, _commands in IN_ONE_CALL.items():
    in_one_call(_title, _commands)
