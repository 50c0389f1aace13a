"""The OpenFlow messages, one group of related messages in each file: their classes, their wire formats, and their
texts.

Each file declares its messages with `message_registry.declare`. A message is the same value in every version. Encoding
a message for a version that cannot express it raises `OpenFlowError`, and so does decoding invalid bytes.
"""
