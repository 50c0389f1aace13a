"""The switch on a real host: what `pyovn.vswitch`, which does no I/O, needs of devices, sockets and the kernel.

`task.SwitchTask` runs the switch in the daemon's loop and carries out its effects. Those about ports and packets go to a *provider*, which
owns the host's datapath. `choice` opens the best one at the first bridge, and another when the setting changes; the devices go over to it.
A provider adds its descriptors to `rx`, which serves ports fairly. What is in the kernel outlasts the process, for the next one.

    provider       the interface                       choice, takeover    which one; how long a previous process's flows stay
    openvswitch/   Linux's module, by netlink          ebpf/               loads and feeds `pyovn.kernel_datapath`
    userspace      the Python datapath's sockets       dummy/              made-up devices, for tests
    devices        TAP devices and packet sockets      host_devices        those of the ports, without the module
    shaping        queues, by tc                       tunnel_sockets      tunnels without a device
    netdev_status  what `Interface` rows report        host_claim          one switch for each host
    bridge_sessions, collectors                        the sockets of OpenFlow and of IPFIX

Begin with `task.py` and `provider.py`; then `userspace.py`, the shortest provider.
"""
