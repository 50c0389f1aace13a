"""Checks that the southbound database has the flows of the northbound rows, before an answer relies on both.

Nothing is compiled. `configured.py` reduces the northbound rows of a switch or router to rules (`rules.py`), and
`compiled.py` reads the same rules back from its flows and port bindings. A rule has only the parts that all releases of
OVN compile alike. `differences.py` compares the two sets, and `on_path.py` turns the differences that some packets meet
into evidence. Read that file first.
"""
