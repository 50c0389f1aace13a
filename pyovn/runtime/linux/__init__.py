"""Linux's interfaces: netlink, network devices, sockets and bpf(2).

These are thin wrappers without daemon state. They act on the network namespace of the calling thread, and report failures as `OSError` or
`NetdevError`, whose text is fit for `Interface.error`. Device names and indexes can be reused at any time, so callers must not treat them
as identities.
"""
