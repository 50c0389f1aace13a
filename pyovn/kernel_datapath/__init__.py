"""The part of the eBPF datapath that runs in the kernel, in the language of `pyovn.ebpf`. Begin with `programs`."""
