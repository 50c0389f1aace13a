"""The datapath in Python: for the lab, for dummy devices, and for kernels without the module or eBPF. Begin with
`forward.py`.

`exact_match.py` is a cache in front of the megaflows, with one entry for each direction of a connection. The cache must
never change a result; the tests compare it with the megaflows alone. If the megaflows ignore the L4 ports and NAT does
not change them, a new connection copies its cache entries from the last connection between the same hosts. Packets that
the kernel refuses to send come back to `unsent.py`, which counts them and sends an ICMP error for those that are too
long for a tunnel.
"""
