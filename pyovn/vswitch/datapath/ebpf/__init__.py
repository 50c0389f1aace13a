"""The eBPF datapath. `program/` runs in the kernel, and the modules here run in ovs-vswitchd ("the daemon"). Begin with
`provider.py`.

The eBPF program is compiled when the daemon starts. The daemon writes flows and reads connections in maps that it
shares with the kernel. Upcalls arrive on the upcall TAP device, `ovs-uplink`, and the number of pending upcalls is
limited for each input port and destination. The daemon also sends the packets that the eBPF program cannot send itself.
The tunnel routes of the eBPF program follow the host's routes, path MTUs and IPsec policies (`underlay.py`).

Programs, flows and connections stay in the kernel when the daemon exits. The names of the maps contain the version of
their layout. A daemon with another layout, or with the Python datapath, takes over only the connections and their
limits (`leftovers.py`).
"""
