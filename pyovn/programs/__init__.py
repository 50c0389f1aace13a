"""The entry points: one module for each command, whose `main` the installed command calls.

They are thin. A daemon is a setup from `pyovn.daemons`, plus the parts that only a real host has. A command line is a function from
`pyovn.cli`, plus the sockets and files of `client/`. `services/` starts and stops processes for `ovn-ctl` and `ovs-ctl`, and `subcommands/`
has the subcommands of `pyovn`.
"""
