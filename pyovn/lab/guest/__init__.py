"""The network stack of a VM, a container or a host, with one protocol in each file.

`device.py` connects a stack to a cable, and `stack.py` dispatches packets. `guest.py` has the calls that tests and tools use, such as ping.
The stack follows Linux where OVN can observe the difference. Like Linux, it silently drops malformed packets.
"""

from pyovn.lab.guest.guest import Guest

__all__ = ["Guest"]
