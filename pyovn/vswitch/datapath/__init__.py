"""The layer between the OpenFlow tables and a datapath: the provider interface, datapath actions, upcalls and the
revalidator.

Begin with `interface.py`. The invariant is that every packet that matches an installed megaflow gets the actions of a
fresh translation. After a flow table change, the invariant is restored before the next barrier reply. If a megaflow
cannot be installed, its packets keep missing and are forwarded by the slow path.
"""
