"""ovs-ofctl: shows and changes the flows of an OpenFlow switch (ovs-ofctl(8)).

A command is a function of an `OfctlCall` (`call.py`), and its docstring is its usage and help (`program.py`). Each
module has one family of commands, and is imported only when one of them runs. A file of flows is parsed and checked
completely before anything is sent, so a bad line changes nothing.
"""
