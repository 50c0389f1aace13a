"""The event loop, byte streams and files."""
