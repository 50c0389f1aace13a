"""The spanning tree protocols, without I/O: STP (IEEE 802.1D-1998, clause 8) and RSTP (IEEE 802.1D-2004, clause 17).

Bridges exchange *priority vectors* in BPDUs: who is the root, what the path to it costs, and who offers that path. Each bridge forwards on
its best path to the root (the *root port*) and on the links for which its own offer is the best (*designated ports*), and on no others.
STP lets a port forward after a delay, in which all have heard of a change. RSTP asks the neighbor: a designated port *proposes*, and the
other bridge *agrees* once it has stopped those of its own ports that could close a loop.

    tree.py              what both are to the switch: `SpanningTree`, settings, states, roles and effects
    stp.py               STP's procedures; its timers are deadlines
    rstp.py              RSTP: runs the state machines until none can move, each second and after each BPDU
    rstp_variables.py    their variables
    rstp_information.py  from BPDUs to roles: Port Receive, Protocol Migration, Bridge Detection, Port Information, Role Selection
    rstp_transitions.py  from roles to states: Port Role Transitions
    rstp_transmit.py     telling others: Topology Change, Port Transmit

Names are the standards'. A state machine is a function that makes one transition if it can, and says whether it did; a comment names
the state. The Port State Transition machine is left out, because the switch changes its datapath before it sends what `take` returns.

`config/spanning_trees.py` connects this to the database and the ports. Translation sees only `BridgePort.stp_state`.
"""
