"""The interfaces and utilities that every layer uses. Nothing here depends on network protocols or the operating
system.

Begin with `machine.py`. A state machine takes events and the time, and returns effects; it never blocks, reads no clock
and opens no socket. `loop.py` and `transport.py` define its environment: an event loop with a clock, and byte streams
to the remotes of `remote.py`. `runtime/io/` implements both on the operating system, and the lab in simulated time.

- `value.py`: immutable values. `plain_value.py` and `json_values.py` are replacements for commands that must start
  quickly. `role.py` says whether this process is such a command.
- `budget.py`: long work pauses when it has used its share of an event loop iteration.
- `failure.py`: an exception skips one row or packet, instead of ending the daemon.
- `management.py`: the commands of `ovs-appctl`. `coverage.py` has the event counters, and `stopwatch.py` the
  stopwatches.
- `timer_queue.py`, `fair_queue.py`: queues of deadlines, and of items from many senders.
"""
