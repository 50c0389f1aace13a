"""ovs-monitor-ipsec: configures strongSwan to encrypt the tunnels of a host's ovs-vswitchd.

A tunnel requests IPsec with one of three options: `psk`, `remote_cert` (the peer's own certificate), or `remote_name`
(the name in a certificate signed by `other_config:ca_cert`), which ovn-controller sets for `ipsec=true`. The datapath
keeps sending plain Geneve, VXLAN or GRE. The kernel's IPsec policies match those packets, the IKE daemon charon
negotiates keys at the first packet, and ESP carries them. Where those policies are missing, the switch blocks the
packets (`vswitch/host/encrypted_tunnels.py`).

- `tunnels.py` parses `Interface` rows into `Tunnel`s, each with its configuration error, if any.
- `swanctl_conf.py` generates the swanctl configuration, with the keys and certificates that it refers to.

Neither does I/O. `runtime/strongswan.py` writes the files and calls swanctl, and `programs/ovs_monitor_ipsec.py` does
that whenever the result changes. A connection is named after a digest of its settings, so a change creates a new
connection and drops the old keys.

No database value is written verbatim: addresses are parsed, keys are hex-encoded, files are copied under generated
names, and a peer's name must be a plain host name. A misconfigured tunnel gets a policy that drops its packets.
"""
