"""What every layer uses. Nothing here knows about networks or the operating system.

Begin with `machine.py`. A machine takes events and the time, and returns effects; it never blocks, reads no clock and opens no socket.
`loop.py` and `transport.py` are what it needs around it: a clock with turns, and byte streams to the remotes of `remote.py`. The operating
system provides both (`runtime/io/`), and so does the lab.

    value.py        immutable values; `plain_value.py` is the same for commands, which must start quickly
    json_values.py  JSON for such commands
    failure.py      an exception costs one row or packet, not the daemon
    management.py   the commands of `ovs-appctl`; `coverage.py` has their counters, `stopwatch.py` their stopwatches
    timer_queue.py  the earliest of many deadlines
"""
