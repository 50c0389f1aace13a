"""Compares our connection trackers with Linux's, packet by packet. `tests/integration/test_conntrack_oracle.py` runs it.

scripts      seeded conversations with faults
packets      the bytes of a step, and a form of packets that can be compared
trackers     an nftables router, and switches on each datapath, behind one interface
comparison   runs a script on all of them, and shrinks one on which they differ
"""
