"""The command lines about reachability: `pyovn why`, `pyovn check` and `ovn-nbctl --preview`.

They parse the question, read the databases (`servers.py`), call `pyovn.diagnostics`, and print the answer
(`text.py`). They never write to a server: fixes and previews are tried on copies. The exit status is 0 for yes, 1 for
no, and 2 for an error or an unknown answer.
"""
