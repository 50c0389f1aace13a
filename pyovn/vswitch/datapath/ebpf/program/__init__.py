"""The part of the eBPF datapath that runs in the kernel, in the subset of Python that `pyovn.ebpf` compiles.

One program is attached to the ingress of every port. It parses a frame into a *key*, finds the key's megaflow, and
executes its actions, which may recirculate the packet. Actions change only the key; the frame is rewritten on output. A
packet that has no megaflow, or needs an action that the program lacks, goes to ovs-vswitchd ("the daemon") and back
through the upcall TAP device. The daemon writes flows and actions in shared memory. Only eBPF programs write
connections.

- `programs`: the entry point and the main loop
- `key`, `headers`, `skb`: the flow key, protocol headers, and the kernel's packet buffer
- `parse`, `rewrite`: from frame to key, and from key to frame
- `offloads`: the check that a pending checksum or segmentation cannot change the key
- `guard`: the program that runs this check on the ports of the kernel module
- `flow_table`: megaflows and their masks
- `actions`, `meter`, `choice`: actions, meters, and the bucket choice of select groups
- `conntrack`, `nat`, `validation`: the `ct` action, NAT, and the checks of checksums, lengths and flags
- `host_sockets`: the ports that NAT leaves to the host
- `connections`, `index`: the connection table and its hash index
- `stages`, `tuples`, `tcp`: connection states, timeouts and TCP windows, shared with the Python datapath
- `fragments`: reassembly for `ct`, and fragmentation on output
- `encap`, `tunnel_devices`: tunnels encapsulated by the program, and by the kernel's tunnel devices
- `upcall`: passing packets to the daemon and back
- `upkeep`: the program that the daemon runs to find and delete connections
- `injection`: the program that the daemon runs to probe the host's firewall
- `settings`, `counters`: ports and devices, and the reasons for upcalls and drops

Begin with `programs.receive`, then `actions.step`. The daemon's side is `pyovn.vswitch.datapath.ebpf`, whose `LAYOUT`
has to change with any map. Linux 6.1 rejects some programs that later kernels accept, so `make test-kernels` loads them
there.
"""
