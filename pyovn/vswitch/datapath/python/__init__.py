"""The datapath in Python: for the lab, for dummy devices, and for kernels without the module or eBPF. Begin with `forward.py`.

`exact_match.py` is a cache in front of the megaflows, with one entry for each direction of a connection. It must never change a result,
which the tests check against the megaflows alone. If the megaflows ignore the ports and NAT keeps them, a new connection copies its entries
from the last one between the same hosts. Packets that the kernel refuses to send come back to `unsent.py`, which counts them and answers
those that are too long for a tunnel.
"""
