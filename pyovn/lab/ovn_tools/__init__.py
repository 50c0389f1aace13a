"""The commands of OVN and Open vSwitch on a simulated host.

The command-line tools are the real ones from `pyovn.cli`. This package connects them to the host's simulated daemons
and files.
"""
