"""A database in memory and its transactions.

A transaction replaces rows in place and remembers their old versions (`transaction.py`), so commit and rollback cost
time in proportion to the rows touched. `tabledata.py` keeps indexes and reference counts consistent with the rows at
all times. At the commit, `integrity.py` deletes unreferenced rows and checks references and unique indexes. Any error,
including a failure to write the database file, restores every row. Begin with `database.py`.
"""
