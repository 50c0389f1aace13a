"""Database edits as values that queries yield, the machine that writes them, and the writer that finds refused rows.

A query compares what a database has with what it should have, and yields the difference as an edit (`values.py`). Once the edit is
committed, the rows change, and the query yields it no more. So nothing remembers what was sent: after a refusal, a lost connection or a
restart, the edits that are still needed are simply there. `editor.py` is that loop; `writer.py` keeps one bad row from delaying the rest.
"""
