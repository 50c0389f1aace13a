"""Finds the northbound transaction that broke a connection, as `git bisect` does. Read `search.py` first.

`timeline.py` gives the rows after each transaction of a log, and `trial.py` compiles such a state and asks the question
in it. `edits.py` splits the difference between two states into its smallest parts. No module knows any kind of mistake:
`suspects.py` only chooses the order of the tests, and every result rests on a verdict.

`inquiry.py` runs these searches for one question of `pyovn why`, and returns a `History` (`result.py`). `undo_fix.py`
tests `pyovn undo` as its fix, with the transaction that `undo_plan.py` plans for that command.
"""
