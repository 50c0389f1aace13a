# doctor with probes, which no next hop answers
pyovn doctor $KEYS --timeout=120 --probe --json  # 1

# why about services that the network lacks
pyovn why --json vm1 dns  # 1
pyovn why --json vm1 metadata  # 1

# why with a probe
pyovn why --probe --json vm3 db1 tcp/5432  # 1

# why with a capture, for which nobody sends a packet
pyovn why --capture --json vm3 db1 tcp/5432  # 1

# traffic counters
pyovn traffic --nb=$NB --sb=$SB $KEYS --json --timeout=60
pyovn metrics --traffic --nb=$NB --sb=$SB $KEYS

# drain and undrain of the only gateway
pyovn drain --json --timeout=30  # 1
pyovn undrain --json --timeout=30

# watch
pyovn check --json --watch=1 policy.txt

# metrics
interrupt_when 'curl -sf 127.0.0.1:8701/metrics' pyovn metrics --nb=$NB --sb=$SB $KEYS --listen=127.0.0.1 \
    --port=8701 --name=node1
interrupt_when 'curl -sf 127.0.0.1:8642/' pyovn map --ovs=unix:$OVS_RUNDIR/db.sock

# observe
ip address add 10.0.1.3/24 dev vm3-guest
ip route add 10.0.2.0/24 via 10.0.1.1
interrupt_when 'ping -c 1 -W 1 10.0.2.2; [ -s output ]' pyovn observe --json --dropped --from vm3 --to db1 icmp
interrupt_when 'ping -c 1 -W 1 10.0.1.2; [ -s output ]' pyovn observe --json --new vm3
ip address flush dev vm3-guest

# a mistake, and undo
ovn-nbctl --wait=sb acl-add web to-lport 5 'ip4.src == $missing' drop
ovn-nbctl --json --fail-on-error problems  # 1
pyovn undo --dry-run last
pyovn undo --db=$NB $KEYS last

# ovs-vsctl
ovs-vsctl show -- list-br -- list-ports br-int -- port-to-br vm1 -- --columns=name,error list Interface
ovs-vsctl br-exists missing  # 2

# ovs-ofctl and ovs-dpctl
ovs-ofctl show br-int
ovs-ofctl --bundle add-flow br-ex table=9,actions=drop
ovs-ofctl dump-flows br-ex
ovs-dpctl show

# management commands
ovs-appctl bfd/show
ovs-appctl dpctl/dump-conntrack
ovs-appctl dpctl/dump-flows
ovs-appctl dpif/show-provider
ovs-appctl upcall/show-compiled
ovs-appctl ofproto/trace br-int in_port=vm1 | ovn-detrace --ovnnb=$NB --ovnsb=$SB --rows
ovn-appctl -t ovn-controller chassis-status
ovn-appctl -t ovn-northd status
ovn-ctl status_northd
ovs-ctl status
