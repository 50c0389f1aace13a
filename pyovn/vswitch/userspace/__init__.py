"""The datapath in Python: for the lab, for dummy devices, and where the kernel offers nothing. Begin with `forward`."""
