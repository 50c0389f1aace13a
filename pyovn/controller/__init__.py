"""The agent of one host (ovn-controller): turns southbound rows into OpenFlow flows, binds ports, and answers packets.

It is one machine (`controller.py`) between the southbound database, the host's database and the switch. What it wants of all three is the
result of queries (`pyovn.query`). When a VM is plugged in:

    binding/                its interface names a logical port, which the host claims; its datapath and those behind it become local
    needs.py                so the host needs more southbound rows; `monitor_conditions.py` lets the datapaths be used when these have come
    lflow/                  their logical flows are compiled to OpenFlow
    physical/               flows are added between interfaces, tunnels and the logical pipelines; `rules.py` lists all that make flows
    ofctrl/                 the switch gets the difference in one bundle
    binding/progress.py     when the switch has confirmed it, the port is `ovn-installed`

`host/` maintains the bridge, tunnels and the chassis's rows. `pinctrl/` answers the packets that flows send to the agent, such as DHCP and
ARP. `routing.py` and `evpn/` exchange routes with routing daemons, by way of the kernel's tables (`kernel/`).
"""
