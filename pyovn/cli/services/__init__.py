"""The declarations of `ovn-ctl` and `ovs-ctl`: which daemons run on a host or a central node, with which options and
units.

These modules only turn options into values (`daemon.py`). `pyovn.services` starts and stops the processes.
"""
