"""The management of a daemon's own process: forking, pid file, user and capabilities, systemd, the garbage collector,
and the census of its memory.

A parent that detaches a daemon exits with status 0 only once the daemon is ready (`daemonize.py`). A pid file is valid
only while it is locked, so a stale file never names a live daemon (`pidfile.py`). Start-up failures raise
`DaemonError`, whose text is for the user.
"""
