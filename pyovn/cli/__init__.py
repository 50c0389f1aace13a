"""The command lines, as functions without I/O: they get arguments, output streams and a way to connect, and return the
exit status.

`pyovn.programs` gives them a real process and sockets, and the lab gives them simulated ones (`client.py`).
`ovn-nbctl`, `ovs-vsctl` and the other database commands share `ctl/`. Scripts call these programs hundreds of times, so
they start without site-packages, and import a family of commands only when it is named.

Begin with a small family in `nbctl/`.
"""
