"""ovn-controller, which runs on each host. It turns southbound rows into OpenFlow flows, binds ports, and answers
packets.

It is one `Machine` (`controller.py`) between the southbound database, the host's OVSDB and ovs-vswitchd. Its desired
state in all three is the result of queries (`pyovn.query`). When a VM is plugged in:

- `binding/` claims the logical port that its interface names. The port's datapath, and the datapaths linked to it,
  become local.
- `needs.py` requests more southbound rows. `monitor_conditions.py` lets a datapath be used once its rows have arrived.
- `lflow/` compiles their logical flows to OpenFlow.
- `physical/` adds flows between interfaces, tunnels and the logical pipelines. `rules.py` lists all queries that
  produce flows.
- `ofctrl/` sends the difference to ovs-vswitchd in one bundle.
- `binding/progress.py` sets `ovn-installed` when ovs-vswitchd has confirmed the bundle.

`host/` maintains the bridge, tunnels and the chassis rows. `pinctrl/` answers the packets that flows send to
ovn-controller, such as DHCP and ARP. `routing.py` and `evpn/` exchange routes with routing daemons through the kernel's
tables (`kernel/`).

Flows are computed and sent in slices, so that claims and failovers do not wait for them. A restarted daemon reads the
bridge's flows and sends only the differences. It writes southbound rows only while both of its databases are connected.

An exception in a query or a service loses only that result. Without a southbound connection, the installed flows stay.
"""
