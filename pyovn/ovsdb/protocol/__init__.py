"""The parts of the protocol that servers and clients share: JSON-RPC, operations as JSON, inactivity probes and
reconnecting.

Nothing here does I/O. A stream that is not JSON-RPC, or a message beyond the size or depth limit, raises
`ProtocolError`, which ends only that connection. An invalid operation raises `OvsdbError`, which fails only its
transaction.
"""
