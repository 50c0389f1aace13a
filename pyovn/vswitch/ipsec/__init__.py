"""ovs-monitor-ipsec: has strongSwan encrypt the tunnels of a host's switch.

A tunnel asks for IPsec by one of three options: `psk`, `remote_cert` (the other end's own certificate), or `remote_name` (the name in a
certificate from `other_config:ca_cert`), which ovn-controller sets for `ipsec=true`. The switch goes on sending plain Geneve, VXLAN or GRE.
The kernel's IPsec policies catch those packets, the IKE daemon charon negotiates keys at the first one, and ESP carries them.

    tunnels.py        the database's rows as `Tunnel`s, each with what is wrong with it
    swanctl_conf.py   tunnels as a file for swanctl, with the keys and certificates that it names

Both are functions without I/O. `runtime/strongswan.py` writes the files and calls swanctl, and `programs/ovs_monitor_ipsec.py` does that
whenever the result changes. A connection is named after a digest of its settings: a changed one is a new one, and the old keys are dropped.

Nothing from the database is written as it is: addresses are parsed, keys become hexadecimal, files are copied under names of our own, and a
peer's name must be a plain host name. A tunnel whose settings are wrong gets a policy that drops its packets.
"""
