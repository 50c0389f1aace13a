"""The senders and receivers that users ask about: their names, their groups, and the addresses by which they are
reached.

Begin with `lookup.py`, which resolves one name. `groups.py` resolves the names of several endpoints. `directory.py` has
the names that all tools show for rows, and the way back from such a name to its row.
"""
