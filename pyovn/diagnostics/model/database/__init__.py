"""Reads the rows of a database for the tools.

`rows.py` fetches rows on first use, through the functions of `fetch.py`. `memory.py` invalidates the results that were
computed from a row when the row changes.
"""
