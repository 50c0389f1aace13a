"""The messages, one family in each file: their classes, their forms on the wire, and their texts.

Each file declares its messages with `message_registry.declare`. A message is the same value in every version. Encoding one for a version
that cannot express it raises `OpenFlowError`, and so does decoding invalid bytes.
"""
