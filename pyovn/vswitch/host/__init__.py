"""The switch on a real host: the devices, sockets and kernel datapaths for `pyovn.vswitch`, which does no I/O.

`task.SwitchTask` runs the switch in the daemon's loop and carries out its effects. Effects on ports and packets go to a *provider*, which
owns the host's datapath. `choice.py` opens the best provider at the first bridge, and another when the setting changes; the devices move to
it. A provider adds its descriptors to `rx.py`, which serves ports fairly. The state in the kernel outlasts the process, and the next
process takes it over (`takeover.py`).

Begin with `task.py` and `provider.py`, and then `userspace.py`, the shortest provider.
"""
