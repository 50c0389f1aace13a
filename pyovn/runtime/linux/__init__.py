"""Wrappers of Linux interfaces: netlink, network devices, sockets and bpf(2).

They are thin and hold no daemon state. They act on the network namespace of the calling thread, and report failures as
`OSError` or `NetdevError`, whose text is suitable for the `Interface.error` column. The kernel can reuse a device's
name or index at any time, so callers must not treat these as permanent identifiers.
"""
