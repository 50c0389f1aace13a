"""The layer between the OpenFlow tables and a datapath: the provider interface, datapath actions, upcalls and the revalidator.

Begin with `interface.py`. The invariant is that every packet that matches an installed megaflow gets the actions of a fresh translation.
After a table change it holds again before the change's barrier is answered. If a provider cannot install a megaflow, its packets keep
missing and are forwarded by the slow path.
"""
