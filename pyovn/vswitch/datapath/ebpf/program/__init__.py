"""The part of the eBPF datapath that runs in the kernel, in the subset of Python that `pyovn.ebpf` compiles.

One program sits at the ingress of every port. It parses a frame into a *key*, finds the key's megaflow, and carries out its actions, which
may send it through the flow table again. Actions change only the key; the frame is rewritten when it leaves. A packet that has no
megaflow, or needs help, goes to the daemon by a TAP device, and comes back the same way. The daemon writes flows and actions in shared
memory. Only programs write connections.

    programs     the way of a frame                  key, headers, skb    what is known about it
    parse        from frame to key                   rewrite              from key to frame
    flow_table   megaflows and their masks           actions, meter       what they do
    conntrack    the action `ct`                     nat                  its translations
    connections  their table, over an `index`        stages, tuples       their states and time-outs, also for the Python datapath
    tcp          its stages and windows              validation           checksums, lengths and flags of packets that meet `ct`
    fragments    their reassembly for `ct`, and the way back
    choice       the bucket of a select group, by the fields that the group names
    encap        tunnels by the program              tunnel_devices       tunnels by the kernel's devices
    upcall       to the daemon and back              upkeep               the program by which the daemon finds and ends connections
    settings     ports and devices                   counters             reasons for upcalls and drops

Begin with `programs.receive`, then `actions.step`. The daemon's half is `pyovn.vswitch.datapath.ebpf`, whose `LAYOUT` has to change with
any map. Linux 6.1 refuses programs that later kernels take: `make test-kernels` loads them there.
"""
