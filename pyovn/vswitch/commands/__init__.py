"""The management commands of the switch (ovs-appctl), one family in each file. `contents.py` lists them.

A command takes the switch and its arguments, and returns text. Invalid arguments raise `CommandRefused` before anything changes. A command
whose work grows with the number of flows or connections is a generator, so that packets are handled between its parts.
"""
