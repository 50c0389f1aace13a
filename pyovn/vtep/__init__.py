"""ovn-controller-vtep: connects the logical switches of hardware VTEPs to logical networks.

A hardware switch runs no ovn-controller, and is configured by a database of its own. This daemon registers the switch as a chassis
(`chassis.py`), binds the ports of type `vtep` to it (`bindings.py`), and writes the host of each VM to its database (`remotes.py`). Each of
these is a query that yields edits (`pyovn.query.edits`), so a restart writes nothing. Edits are written only while both databases are
connected; a refused edit is logged and retried, and delays no other. Begin with `gateway.py`.
"""
