"""A benchmark of `pyovn why --probe` on faults of hosts and wires, with real daemons in namespaces.

See `__main__.py`.
"""
