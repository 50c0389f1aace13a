"""The setup of each daemon: its state machines, connections and management (unixctl) commands.

Each daemon has a module with a function `setup(process)`. The function sees only a `DaemonProcess` (`process.py`):
options, an event loop, streams, files, uuids and the time. `real/program.py` implements `DaemonProcess` on the
operating system, with a log, a pid file and a control socket. The lab implements it in simulated time. So the code in
this package works in both.

`link.py` runs a state machine on a stream. Begin with `ovn_northd.py`.

A `setup` that cannot start its daemon raises `ProgramError`, whose text is the message for the user.
"""
