"""Dummy devices (`--enable-dummy`), which replace the network of the kernel in tests. Begin with `devices`."""
