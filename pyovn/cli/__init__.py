"""The command lines, as functions without I/O: they get words, writers and a way to connect, and return the exit status.

`pyovn.programs` gives them a real process and sockets, and the lab gives them simulated ones (`client.py`). `ovn-nbctl`, `ovs-vsctl` and
their like share `ctl/`: a command is a function whose signature is its usage line (`ctl/program.py`). It reads rows, which are fetched
when it asks for them, and changes them; all commands of a line become one transaction, which is decided anew if these rows have changed
meanwhile (`ctl/session.py`).

Scripts call these programs hundreds of times, so they start without site-packages, and import a family of commands only when it is named.
Begin with a small family in `nbctl/`.
"""
