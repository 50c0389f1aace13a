"""A simulated copy of a real cloud, made from its databases: `pyovn lab --nb=FILE --sb=FILE`.

`importing.py` describes the databases as a saved lab that has only its central node. `network.py` starts hosts, tenants
and VMs when a command first needs them, so that a large cloud costs little. `layout.py` reads from the databases which
ones those are, and `hiding.py` keeps the other tenants from the hosts. `physical.py` builds the physical networks from
the model of the outside.

All addresses and listeners are simulated, so a copy never connects or listens where its rows say.
"""
