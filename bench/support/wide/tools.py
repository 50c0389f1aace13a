"""The programs that read a campus and its logical flows. Those that upstream lacks show only their growth."""

from __future__ import annotations

from support.wide.shapes import Shape, campus, floating_ip, mac, update
from support.wide.site import Group, Site


def set_up(site: Site, shape: Shape) -> None:
    site.start_central()
    site.commit(campus(shape), "sb_cfg")
    bindings = "".join(f" -- lsp-bind {port} h1" for port in ("vm0", "vm1", "cr-r-ext"))
    site.run(f"ovn-sbctl chassis-add h1 geneve 127.0.0.1 {bindings}")
    site.run("ovn-sbctl set Chassis h1 other_config:ovn-bridge-mappings=public:br-ex")
    # `why` tests no fix for a port that Neutron owns.
    site.commit([update("Logical_Switch_Port", port, external_ids={}) for port in ("vm0", "vm1")], "sb_cfg")
    site.write("must", [f"must team1 team0 tcp/{shape.first_port}"])
    site.write("never-any", ["never any team0 tcp/22"])
    site.write("never-internet", ["never internet all tcp/22"])


SOUTHBOUND = Group("southbound", set_up)
for _words in ("show", "lflow-list", "lflow-list sw0", "list Port_Binding"):
    SOUTHBOUND.command(f"ovn-sbctl {_words}", f"ovn-sbctl {_words}", "sb")
SOUTHBOUND.command(
    "ovn-trace", f"ovn-trace sw0 'inport == \"vm0\" && eth.src == {mac(0)} && eth.dst == {mac(1)}'", "sb"
)

GROUP = Group("tools", set_up, has_peer=False)
for _title, _words in {
    "why between VMs": "why --no-preview vm0 vm1 tcp/22",
    "why between VMs, with the test of its fix": "why vm1 vm0 tcp/22",
    "why from the internet": f"why --no-preview internet {floating_ip(0)} tcp/22",
    "why from the internet, with the test of its fix": f"why internet {floating_ip(0)} tcp/22",
    "check must": "check must",
    "check never any": "check never-any",
    "check never internet": "check never-internet",
    "problems": "problems",
    "graph": "graph",
}.items():
    GROUP.command(f"pyovn {_title}", f"pyovn {_words}", "ovn-northd", statuses=(0, 1))
