"""The manual, as man pages, HTML and the text of `pyovn help`.

Nothing is written twice: the pages are generated from the declarations that the programs themselves use, and from their
docstrings. `programs.py` reads options and commands, `databases.py` tables and settings, and `language.py` stages,
fields and actions. Each builds pages as values (`page.py`), which `groff.py`, `html.py` and `reader.py` render.
"""
