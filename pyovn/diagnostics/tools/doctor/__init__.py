"""The checks of `pyovn doctor`: faults of one host or central node, which runs pyovn's daemons or upstream's.

The checks use only interfaces that both have: the databases, management commands and the kernel. They change nothing.
Each check is a generator that takes a `Node` and yields `Fault`s. The `Node` caches the data that it reads from a
`System`. A check that lacks some input raises `CannotCheck`, and is then reported as not checked, never as passed.

`report.py` lists the checks. `path.py` adds the faults of some of them to an answer of `pyovn why`.
"""
