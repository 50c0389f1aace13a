"""ovn-controller-vtep: connects the logical switches of hardware VTEPs to logical networks.

A hardware switch runs no agent, and is configured by a database of its own. This daemon is its agent: it makes the switch a chassis
(`chassis.py`), binds the ports of type `vtep` to it (`bindings.py`), and tells it behind which host each VM is (`remotes.py`). Each of
these is a query that yields edits (`pyovn.query.edits`). Begin with `gateway.py`.
"""
