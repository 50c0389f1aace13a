"""A daemon as an operating system process: options, log, pid file, control socket and the standard management commands.

`program.py` sets these up in order, calls the daemon's `setup`, and runs the loop. An error before the daemon is ready
becomes one line on stderr and exit status 1. A later exception is logged, and ends the process with a status that makes
its monitor restart it.
"""
