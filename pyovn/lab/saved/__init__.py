"""Saved labs: the databases with their UUIDs, the hosts' devices and files, the cables and the VMs, in one JSON file.

`file.py` has the format. `saving.py` describes a running network in it, and `loading.py` starts the network again.
`stacks.py` does both for a device's addresses and leases, and `damage.py` checks a file before anything starts. A copy
of a real cloud (`cloud_copy/`) begins as such a description too. `topology.py` writes the editable topology file
instead.
"""
