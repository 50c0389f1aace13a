"""The two databases as the diagnostics see them: rows, switches, routers, ports, hosts and their names.

`view.py` is the entry point. It fetches rows on first use (`rows.py`, `fetch.py`), and `memory.py` invalidates the results that were
computed from a row when the row changes. `endpoints.py` and `groups.py` resolve the names that users type.
"""
