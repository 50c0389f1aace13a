"""One adapter for each cloud management system. It recognizes the cloud's rows, knows its names, and gives its
commands.

`cloud.py` has the interface, `needs.py` the changes that an adapter can be asked for, and `known.py` the list of
adapters.
"""
