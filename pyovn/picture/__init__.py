"""Pictures of a network, for `pyovn graph` and `pyovn map`.

`network.py` makes a value (`picture.py`) of the databases' rows: switches, routers and physical networks, what is attached to them, and
their links. `tree.py` hangs each below the one through which it is first reached. `text.py` prints these trees; `layout.py` gives them
coordinates, which `svg.py` writes. Users' names are escaped only there, at the end.
"""
