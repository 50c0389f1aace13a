"""ovn-controller-vtep: connects the logical switches of hardware VTEPs to OVN logical networks.

A hardware switch runs no ovn-controller, and is configured through its own database. This daemon registers the hardware
switch as a chassis (`chassis.py`), binds the ports of type `vtep` to that chassis (`bindings.py`), and writes the host
of each VM to the VTEP database (`remotes.py`). Each of these steps is a query that yields edits (`pyovn.query.edits`),
so a restart writes nothing. Edits are written only while both databases are connected. A refused edit is logged and
retried, and does not delay other edits. Begin with `gateway.py`.
"""
