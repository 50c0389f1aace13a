"""A live map of the network for browsers, and figures for Prometheus: `pyovn map`.

The server is a machine with a stream for each browser (`site.py`), and only reads. It draws the picture (`pyovn.diagnostics.picture`) anew
when rows have changed (`view.py`), and answers the page's questions by `pyovn.diagnostics.why`. A browser gets only the part (`parts.py`)
that it shows (`content.py`). The page's own files lie in this folder.
"""
