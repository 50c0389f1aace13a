"""Pictures of a network, for `pyovn graph` and `pyovn map`.

`network.py` turns the databases' rows into a `Picture` (`picture.py`): boxes for switches, routers and physical
networks, called places, with their ports and links. `tree.py` arranges the places as spanning trees. `text.py` prints
these trees; `layout.py` gives them coordinates, and `svg.py` writes the result. User-supplied names are escaped only
when the output is written.
"""
