"""The parts of the lab that use the operating system.

`real_network.py` runs real daemons in namespaces, which disappear when the lab's process ends. `lab_sockets.py` lets
other programs connect to the daemons of a simulated network. It binds sockets in a `lab_directory.py`, and
`lab_relay.py` carries their bytes to the sessions of `lab_listeners.py`.
"""
