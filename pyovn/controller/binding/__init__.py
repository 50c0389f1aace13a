"""Which logical ports and datapaths are on this host. Begin with `ports`."""
