"""The setup of each daemon: its machines, connections and management commands.

Each daemon has a module with a function `setup(process)`. It sees only a `DaemonProcess` (`process.py`): options, a loop, streams, files,
uuids and the time. `real/program.py` provides that on the operating system, with a log, a pid file and a control socket, and the lab
provides it in simulated time. So what is written here, such as a management command, works in both.

`link.py` runs a machine on a stream. Begin with `ovn_northd.py`.

A `setup` that cannot start its daemon raises `ProgramError`, whose text is the message for the user.
"""
