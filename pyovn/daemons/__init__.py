"""The setup of each daemon: its state machines, connections and management commands.

Each daemon has a module with a function `setup(process)`. It sees only a `DaemonProcess` (`process.py`): options, a loop, streams,
files, uuids and the time. `real/program.py` provides that on the operating system, with a log, a pid file and a control socket, and the
lab provides it in simulated time. So code in this package, such as a management command, works in both.

`link.py` runs a state machine on a stream. Begin with `ovn_northd.py`.

A `setup` that cannot start its daemon raises `ProgramError`, whose text is the message for the user.
"""
