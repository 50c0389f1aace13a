"""Real cloud software on real daemons, with network namespaces as machines. `make test-clouds` runs these tests.

`machines.py`, `ovn.py`, `probes.py` and `site.py` are the harness. Each cloud has a directory of its own, and so has
the soak test.
"""
