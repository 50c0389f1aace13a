"""The manual, as man pages and HTML.

Nothing is written twice: the pages are made of the declarations that the programs themselves use, with their docstrings. `programs.py`
reads options and commands, `databases.py` tables and settings, and `language.py` stages, fields and actions. Each makes pages as values
(`page.py`), which `groff.py` and `html.py` write.
"""
