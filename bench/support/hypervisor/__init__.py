"""The host of `busy_host.py`: its network, its traffic and its daemons."""
