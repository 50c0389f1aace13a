"""The parts of the lab that use the operating system.

`real_network.py` runs real daemons in namespaces, which disappear when the lab's process ends. `lab_sockets.py` lets external OVSDB
clients connect to the databases of a simulated network.
"""
