"""Tests the fix of an answer on a copy of the databases, before `pyovn why` or the map shows it. No server is changed.

Begin with `search.py`, which chooses the fixes to try. `trial.py` applies one and asks again, and `side_effects.py`
describes the other traffic that it opens and closes. The caller supplies the function that runs `ovn-nbctl` on a copy.
"""

TESTING = "testing the fix"
COPYING = f"{TESTING}: compiling a copy of the network"
