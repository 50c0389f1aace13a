"""The shared part of the database command lines (`ovn-nbctl`, `ovs-vsctl` and others): grammar, rows, transactions, and
generic commands.

A command is a function whose signature is its usage line (`program.py`). It reads rows, which are fetched on demand,
and changes them (`rows.py`). All commands of a line become one transaction, guarded by `wait` operations on the values
that were read. If a guard fails, the whole line runs again (`session.py`). Nothing is printed before the commit, and an
error is one line on stderr.
"""
