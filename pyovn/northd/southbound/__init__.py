"""The southbound rows besides flows, and the code that turns wanted rows and flows into operations.

Queries yield each row as a `Wanted` value under a natural key (`wanted.py`; `rows.py` lists the queries). `reconcile.py` compares them with
the existing rows, and `flow_table.py` does the same for logical flows. Both keep existing rows that fit, write only the columns that belong
to `ovn-northd`, and repeat a difference until the database shows that it is gone. If the server refuses a row, `fail_closed.py` blocks the
traffic that its rules would have filtered.
"""
