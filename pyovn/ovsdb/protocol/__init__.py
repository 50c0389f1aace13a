"""What servers and clients share of the protocol: JSON-RPC, operations as JSON, probes and reconnecting."""
