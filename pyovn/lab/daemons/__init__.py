"""The daemons of a simulated host.

Each runs the same `setup` function from `pyovn.daemons` as on a real host. Only the process, the streams and the
devices are simulated. A loop iteration takes no simulated time. A killed process loses its memory, but keeps its files
on the host's disk.
"""
