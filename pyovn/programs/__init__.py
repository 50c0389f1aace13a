"""The programs: one module for each command that can be typed, whose `main` the installed command calls.

They are thin. A daemon is a setup of `pyovn.daemons`, with what only a real host has. A command line is a function of `pyovn.cli`, with the
sockets and files of `client/`. `services/` starts and stops processes for `ovn-ctl` and `ovs-ctl`, and `subcommands/` has those of `pyovn`.
"""
