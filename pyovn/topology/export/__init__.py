"""Turns the rows of a database into a topology file.

`selection.py` chooses the rows. `keys.py` guesses the keys that may have made them. `content.py` builds that guess, and
drops each key that makes something which the database lacks. `commands.py` writes commands for the rest. So a bad guess
costs only readability, and the file is always exact.
"""
