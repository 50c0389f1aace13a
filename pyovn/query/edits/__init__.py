"""Database edits as values that queries yield, the state machine that writes them, and the writer that finds refused
rows.

A query compares a database's rows with the desired rows, and yields the difference as an edit (`values.py`). Once the
edit is committed, the rows change and the query stops yielding it. So there is no need to remember sent edits: after a
refusal, a lost connection or a restart, the queries yield exactly the edits that are still needed. `editor.py` is that
loop; `writer.py` keeps one bad row from delaying the rest.
"""
