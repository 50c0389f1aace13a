"""Compares our connection trackers with Linux's, packet by packet. `tests/integration/test_conntrack_oracle.py` runs
it.

scripts      seeded random sequences of packets (steps) and pauses, with network faults
packets      the bytes of a step, and a form of packets that can be compared
trackers     an nftables router, and switches on each datapath, behind one interface
comparison   runs a script on all of them, and minimizes a script on which they differ
"""
