"""What every daemon has: options, log, pid file and control socket. Begin with `program`."""
