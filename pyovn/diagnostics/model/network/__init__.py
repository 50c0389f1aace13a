"""The two databases as the diagnostics see them: switches, routers, ports and hosts.

`view.py` is the entry point. It also holds the user's statements about the outside, whose types are in
`outside_model.py`.
"""
