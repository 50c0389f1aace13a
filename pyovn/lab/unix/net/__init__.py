"""The lab's versions of network tools such as ping, ip and curl, one in each file.

Each prints the same text as the real tool. An option that the lab does not implement is refused with a message, never
ignored. The tools reach only the simulated network.
"""
