"""The commands of `pyovn` that need a real machine, one in each module. `pyovn/commands/__init__.py` lists them.

The man pages are built from these modules before the web server's library is installed, so `map` and `metrics` import
their servers only when they run.
"""
