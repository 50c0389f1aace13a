"""The network stack of a VM, a container or a host, with one protocol in each file.

`device.py` connects a stack to a simulated cable, and `stack.py` dispatches packets. `guest.py` has the methods that
tests and tools call, such as `ping`. The stack behaves like Linux wherever OVN could observe a difference. Like Linux,
it silently drops malformed packets.
"""

from pyovn.lab.guest.guest import Guest

__all__ = ["Guest"]
