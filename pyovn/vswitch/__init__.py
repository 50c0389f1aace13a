"""The switch (ovs-vswitchd), configured by the Open_vSwitch database and controlled by OpenFlow.

It has two tiers. The OpenFlow tables say what happens to any packet, but slowly. The *datapath* forwards packets by *megaflows*: results of
the tables, each for all packets that agree in the bits which the tables looked at. A packet without a megaflow is a *miss*; it is
*translated* by the tables, and the datapath gets a new megaflow. When the tables change, the *revalidator* updates or removes the megaflows
that depended on the change.

    config/      the database's bridges and ports          sessions/    OpenFlow requests
    model/       bridges, ports, tables: `Ofproto`         tables/      changes of flows, groups and meters
    xlate/       translation                               datapath/    its interface, upcalls, the revalidator
    userspace/   the datapath in Python, with `conntrack/` and `tunnel/`
    text/        traces and dumps                          commands/    ovs-appctl

Begin with `switch.py`, `datapath/interface.py` and `xlate/translate.py`. The datapaths in the kernel are in `pyovn.vswitchd`.
"""
