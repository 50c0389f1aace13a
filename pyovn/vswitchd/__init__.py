"""The switch on a host: its devices, datapath providers and OpenFlow sessions. Begin with `task`."""
