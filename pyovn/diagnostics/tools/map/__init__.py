"""A live map of the network for browsers, and metrics for Prometheus: `pyovn map`.

The server (`site.py`) is a state machine with a stream for each browser, and only reads the databases. It redraws the
picture when rows have changed (`view.py`), and answers the page's questions with `pyovn.diagnostics.engine.explain`.

A browser gets only the part of the network (`parts.py`) that it shows. `content.py` chooses among a picture of its
links (`topology.py`), a packet's path (`path.py`) and tiles (`tiles.py`). Both kinds of picture consist of the small
boxes of `cards.py`. The page's static files are in this directory.
"""
