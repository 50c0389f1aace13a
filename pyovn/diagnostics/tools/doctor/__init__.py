"""The checks of `pyovn doctor`: faults of one host or central node, which runs pyovn's daemons or upstream's.

The checks use only interfaces that both have: the databases, management commands and the kernel. They change nothing.
Each check is a generator that takes a `Node` and yields `Finding`s. The `Node` caches the data that it reads from a
`System`. A check that lacks some input raises `CannotCheck`, and is then reported as not checked, never as passed.
"""
