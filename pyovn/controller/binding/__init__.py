"""Decides which logical ports and datapaths are on this host, and claims the ports. Begin with `ports.py`.

Bindings are queries over the current rows, so a refused or lost write is simply repeated. A port is reported as `up`
only after ovs-vswitchd has confirmed the flows for the port's current datapath and tunnel key.
"""
