"""Runs the fixes that `pyovn why`, `problems` and `doctor` print.

A case (`trial.py`) causes a fault in the lab, runs the printed command as a user would, and checks that the fault is
gone and that nothing else has changed. `places.py` finds the places in the source that build a command, and
`places.txt` names a case for each. `python -m tests.diagnostics.remedies` runs cases and updates that file.
"""
