"""The faults that several of `why`, `problems`, `doctor` and `observe` can see. Each has one test, one sentence and one
fix.

The checks are pure functions of a few rows, because each tool reads its rows in another way. A tool decides only which
hosts and ports matter: those on a path, those of this host, or all. Begin with `fault.py`
and `fix.py`.
"""
