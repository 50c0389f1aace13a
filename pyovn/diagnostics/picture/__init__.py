"""Pictures of a network, for `pyovn graph` and `pyovn map`.

`network.py` turns the databases' rows into a value (`picture.py`): switches, routers and physical networks, called places, with their ports
and links. `tree.py` puts each place below the one through which it is first reached. `text.py` prints these trees; `layout.py` gives them
coordinates, which `svg.py` writes. Users' names are escaped only there, at the end.
"""
