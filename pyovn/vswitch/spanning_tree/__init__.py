"""The spanning tree protocols, without I/O: STP (IEEE 802.1D-1998, clause 8) and RSTP (IEEE 802.1D-2004, clause 17).

Bridges exchange *priority vectors* in BPDUs: the root bridge, the cost of the path to it, and the sender. Each bridge
forwards on its best path to the root (the *root port*) and on the links where its own vector is the best (*designated
ports*), and on no others. STP lets a port forward after a delay that allows a change to reach all bridges. RSTP uses a
handshake: a designated port *proposes*, and the neighbor *agrees* once it has blocked those of its own ports that could
close a loop.

- `tree.py` has the common interface: `SpanningTree`, settings, states, roles and effects.
- `stp.py` has STP's procedures. Its timers are deadlines.
- `rstp.py` runs RSTP's state machines until none can move, every second and after each BPDU. `rstp_variables.py` has
  their variables.
- `rstp_information.py` derives roles from BPDUs, `rstp_transitions.py` derives states from roles, and
  `rstp_transmit.py` sends BPDUs and topology changes.

Names are those of the standards. A state machine is a function that makes one transition if it can, and returns whether
it did. The Port State Transition machine is omitted, because ovs-vswitchd updates its datapath before it sends the
BPDUs from `take`.

`config/spanning_trees.py` connects this to the database and the ports. Translation sees only `BridgePort.stp_state`.
"""
