"""Linux's interfaces: netlink, network devices, sockets and bpf(2)."""
