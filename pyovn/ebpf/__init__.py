"""A compiler from a typed subset of Python to eBPF (RFC 9669). `language` says what programs may contain."""
