"""What `ovn-ctl` and `ovs-ctl` do on this machine. They start without site-packages, so nothing here imports msgspec."""
