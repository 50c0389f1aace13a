"""The results of the diagnostics as text and JSON, and the trials of commands on a copy of the databases.

Both `ovn-nbctl --preview` and the commands of `pyovn` use these. They never write to a server. Begin with `text.py`.
"""
