"""Generates the southbound rows other than flows, and turns desired rows and flows into database operations.

Queries yield each row as a `Wanted` value under a natural key, such as a port's name, instead of a UUID (`wanted.py`;
`rows.py` lists the queries). `reconcile.py` compares them with the existing rows, and `flow_table.py` does the same for
logical flows. Both keep existing rows that match, write only the columns that belong to `ovn-northd`, and resend a
change until the database shows it. If the OVSDB server refuses a row, `fail_closed.py` blocks the traffic that the
row's ACLs or port security would have filtered.
"""
