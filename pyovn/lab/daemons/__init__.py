"""The daemons of a simulated host: the setups of `pyovn.daemons`, on simulated processes, streams and devices."""
