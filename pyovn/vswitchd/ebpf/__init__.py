"""The daemon's side of the eBPF datapath, whose other side is `pyovn.kernel_datapath`."""
