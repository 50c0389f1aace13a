"""OpenFlow 1.0 to 1.5 with Open vSwitch's extensions: messages, matches and actions as values, bytes and text.

The values are the same in every version; only the encoding depends on the version. A parsed packet (`PacketFields`) is
a list of integers, and a "slot" is an index into that list. `fields.py` maps each OpenFlow field to bits of a slot. A
match (`match.py`) is a set of (slot, value, mask), so two spellings of one match are equal. Actions are in `action.py`.

A message is declared once, in a file of `messages/`: its class, its text, and its structure in each version. From that
structure, `wire/layout.py` makes the encoder and decoder. Actions are encoded and decoded in `actions/` and `nicira/`,
and parsed and printed in `syntax/`; `text/` has the rest of the language of `ovs-ofctl`. These modules register
themselves when they are imported, and a command imports only the modules that it needs. A daemon imports
`message_codec.py`, which imports them all.

`connection.py` is a session on a byte stream, as a state machine. Begin with `match.py` and `messages/flow_mods.py`.
"""
