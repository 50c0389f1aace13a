"""The eBPF datapath. `program/` runs in the kernel, and the modules here are the daemon's side. Begin with `provider.py`.

The program is compiled when the daemon starts. The daemon writes flows and reads connections in memory that it shares with the kernel.
Upcalls arrive on the TAP device `ovs-uplink`, with budgets by port and destination, and the daemon sends the packets that the kernel
cannot. The program's tunnel routes follow the host's routes, path MTUs and IPsec policies (`underlay.py`).

Programs, flows and connections stay in the kernel when the daemon ends. The names of the maps carry the version of their layout. A daemon
with another layout, or with the Python datapath, takes over the connections (`leftovers.py`).
"""
