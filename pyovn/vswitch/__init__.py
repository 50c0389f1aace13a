"""The switch (ovs-vswitchd), configured by the Open_vSwitch database and controlled by OpenFlow.

It has two tiers. The OpenFlow tables define the handling of any packet, but are slow. The *datapath* forwards packets
by *megaflows*: cached results of the tables, each for all packets with equal values in the examined bits. A packet
without a megaflow is a *miss*. It is *translated* by the tables, and the datapath gets a new megaflow. When the tables
change, the *revalidator* updates or removes the megaflows that depended on the change.

- `config/` applies the database's bridges and ports, and `sessions/` handles OpenFlow requests.
- `model/` holds bridges, ports and tables (`Ofproto`), and `tables/` changes flows, groups and meters.
- `xlate/` translates, and `datapath/` has the datapath interface, upcalls and the revalidator.
- `datapath/python/`, `datapath/ebpf/` and `datapath/module/` are the three datapaths. The first uses `conntrack/` and
  `tunnel/`.
- `host/` runs the switch on a real host. Only `host/` and the two kernel datapaths use the operating system.
- `lacp/`, `spanning_tree/`, `sampling/` and `ipsec/` are independent of the datapath.
- `commands/` has the commands of ovs-appctl, and `text/` formats traces and dumps.

Begin with `switch.py`, `datapath/interface.py` and `xlate/translate.py`.
"""
