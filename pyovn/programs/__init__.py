"""The entry points: one module for each installed command, which calls the module's `main`.

These modules are thin. A daemon is a `setup` from `pyovn.daemons`, plus the parts that only a real host has. A
command-line tool is a function from `pyovn.cli`, plus the sockets and files of `pyovn.command_io`. `ovn-ctl` and
`ovs-ctl` start and stop processes with `pyovn.services`. `subcommands/` has the commands of `pyovn` that need a real
machine.
"""
