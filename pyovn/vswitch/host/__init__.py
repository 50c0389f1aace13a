"""ovs-vswitchd on a real host: the devices, sockets and kernel datapaths for the rest of `pyovn.vswitch`, which does no
I/O.

`task.SwitchTask` runs the `Switch` in the daemon's event loop and carries out its effects (I/O requests). Effects on
ports and packets go to a *provider*, which owns the host's datapath. `choice.py` opens the best provider when the first
bridge appears. When the setting changes, it opens another provider and moves the devices there. A provider adds its
file descriptors to `rx.py`, which serves ports fairly. The state in the kernel outlasts the process, and the next
process takes it over (`takeover.py`).

Begin with `task.py` and `provider.py`, and then `userspace.py`, the shortest provider.
"""
