"""The help text of the daemons' management commands, for their man pages.

Each key is a command with its arguments, exactly as `list-commands` prints it. A test compares these tables with the
running daemons. Commands that are refused or have no effect are on the page of `compatibility.py` instead.
"""

from __future__ import annotations

from collections.abc import Mapping

EVERY_DAEMON = {
    "exit": "End the daemon.",
    "version": "Print the daemon's version.",
    "list-commands": "List the daemon's commands with their arguments.",
    "set-options [--format text|json]": (
        "Set the output format of this connection. `ovs-appctl --format` sends this command."
    ),
    "memory/show": "Print the daemon's memory use, or the numbers of objects that use memory.",
    "memory/census [CLASS]...": (
        "Print the memory that is in use, with and without caches, and the bytes that each variable of the daemon "
        "keeps alive. Instances of a CLASS are counted as a whole. A copy of the daemon does the counting, and needs "
        "up to three times the daemon's memory. The format and the names may change with any release."
    ),
    "coverage/show": "Print the event counters, with their recent rates.",
    "coverage/read-counter COUNTER": "Print the total of one event counter.",
    "vlog/list": "Print the log level of each module for each destination.",
    "vlog/list-pattern": "Print the format of log lines for each destination.",
    "vlog/set {spec | PATTERN:destination:pattern}": (
        "Set log levels, as in `vlog/set file:dbg`, or the format of log lines."
    ),
    "vlog/reopen": "Reopen the log file, after it has been rotated.",
    "vlog/close": "Close the log file until `vlog/reopen`.",
    "vlog/enable-rate-limit [module]...": "Limit the rate of repeated log messages again.",
    "vlog/disable-rate-limit [module]...": "Log every message of these modules, or of all, without a rate limit.",
}
_CERTIFICATES = {"list-expiring-certificates": "List the daemon's certificates that expire within 30 days."}
_STOPWATCHES = {
    "stopwatch/show [NAME]": "Print how long the steps of the main loop take.",
    "stopwatch/reset [NAME]": "Discard the measurements of one stopwatch, or of all.",
}
_WRITER = {
    "debug/left-out": "List the rows that the daemon has skipped, each with the reason.",
    "sb-cluster-state-reset": (
        "Accept a southbound cluster whose data is older than the daemon's copy, as after a restore."
    ),
}
_SOUTHBOUND = {"sb-connection-status": "Print whether the southbound database is connected."}
_STANDBY = {
    "status": "Print whether this instance is active, on standby or paused. A pause for an upgrade has its reasons.",
    "pause": "Stop writing, and release the lock so that another instance can take over.",
    "resume": "End a pause.",
    "is-paused": "Print `true` or `false`.",
    "nb-connection-status": "Print whether the northbound database is connected.",
    "nb-cluster-state-reset": (
        "Accept a northbound cluster whose data is older than the daemon's copy, as after a restore."
    ),
}

_DATABASES = {
    "ovsdb-server/list-dbs": "List the databases, including relays that are not connected.",
    "ovsdb-server/add-db DB": "Serve the database in the file DB.",
    "ovsdb-server/remove-db DB": "Stop serving the database with the name DB.",
    "ovsdb-server/get-db-storage-status DB": "Print whether the database's file can be written.",
    "ovsdb-server/compact": "Compact the database files. An argument names one database.",
    "ovsdb-server/reload": "Read the file of `--config-file` again.",
    "ovsdb-server/list-remotes": "List the remotes as they were given.",
    "ovsdb-server/add-remote REMOTE": "Add a remote, as `--remote` does.",
    "ovsdb-server/remove-remote REMOTE": "Remove a remote.",
    "ovsdb-server/remote-errors": "List the remotes that fail, each with its error.",
    "ovsdb-server/reconnect": "Disconnect all clients.",
    "ovsdb-server/tlog-list": "List the tables, and whether their changes are logged.",
    "ovsdb-server/tlog-set DB:TABLE on|off": "Log the changes of a table, or stop logging them.",
    "ovsdb-server/sync-status": "Print which databases are active, and which are backups of another server.",
    "ovsdb-server/get-active-ovsdb-server": "Print the server that a backup copies from.",
    "ovsdb-server/set-active-ovsdb-server": "Set the server that a backup copies from. The argument is a remote.",
    "ovsdb-server/connect-active-ovsdb-server": "Become a backup of the configured active server.",
    "ovsdb-server/disconnect-active-ovsdb-server": "Stop being a backup, and accept writes.",
    "ovsdb-server/get-sync-exclude-tables": "Print the tables that a backup does not copy.",
    "ovsdb-server/set-sync-exclude-tables": (
        "Set the tables that a backup does not copy. The argument has the form `DB:TABLE,DB:TABLE`."
    ),
    "ovsdb-server/set-active-ovsdb-server-probe-interval": "Set a backup's inactivity probe interval, in milliseconds.",
    "ovsdb-server/set-relay-source-probe-interval": "Set a relay's inactivity probe interval, in milliseconds.",
    "ovsdb-server/cluster-state-reset": (
        "Let a relay or backup accept a cluster whose data is older than its copy, as after a restore."
    ),
    "ovsdb-server/disable-monitor-cond": (
        "Support only the monitors of RFC 7047, to test how clients work with an old server."
    ),
    "ovsdb-server/perf-counters-show": "Print that performance counters are not supported.",
}

_NORTHD = {
    "inc-engine/show-stats [NODE [COUNTER]]": "Print how often each part of the compilation has run.",
    "inc-engine/clear-stats": "Reset the counters of `inc-engine/show-stats`.",
    "inc-engine/recompute": "Compare all southbound rows with the desired ones.",
    "debug/problems": "List the configuration errors, as `ovn-nbctl problems` does.",
    "debug/chassis-features-list": "Print which optional features all chassis support.",
    "parallel-build/get-n-threads": "Print 1, because the daemon compiles in one thread.",
    "pyovn/why REQUEST": "Used by `pyovn why`. The format of the request is internal.",
    "pyovn/preview REQUEST": "Used by `pyovn preview`. The format of the request is internal.",
    "pyovn/test-fix REQUEST": "Used by `pyovn why`. The format of the request is internal.",
}

_CONTROLLER = {
    "exit [--restart]": (
        "End the daemon, and remove its chassis. With `--restart`, the chassis, tunnels and flows stay."
    ),
    "connection-status": "Print whether the southbound database is connected.",
    "debug/unusable-flows": "List the logical flows that this host leaves out because they do not parse.",
    "debug/compare-flows": (
        "Begin to compare the flows of the integration bridge with the expected ones, in the background."
    ),
    "debug/flow-differences": "Print the result of debug/compare-flows as JSON, or nothing while it runs.",
    "debug/flow-counts": (
        "Print each OpenFlow table with the number of flows that it needs, or nothing while flows are being installed."
    ),
    "flows-status": "Print `installed` if the switch has confirmed all flows, or else `waiting`.",
    "gateway-hand-over SECONDS": (
        "Yield the gateway ports as in a drain, for this long or until the daemon restarts; 0 ends that. "
        "`ovs-ctl restart` uses it."
    ),
    "gateway-status": (
        "Print as JSON whether this gateway is drained or has yielded its ports, the reasons, and the ports that it "
        "serves."
    ),
    "chassis-status": "Print `ready` if the host is a usable chassis, or else the reason why it is not.",
    "recompute": "Send all flows and groups to the switch again.",
    "inc-engine/recompute": "Same as `recompute`.",
    "inject-pkt MICROFLOW": "Send a packet from a local logical port. MICROFLOW is written as for ovn-trace(8).",
    "ct-zone-list": "List the conntrack zones of ports and routers.",
    "group-table-list": "List the OpenFlow groups with their numbers.",
    "meter-table-list": "List the OpenFlow meters with their numbers.",
    "lflow-cache/show-stats": "Print that the logical flow cache is disabled, because pyovn does not need one.",
    "debug/packets": "Print how many packets each service, such as DHCP, has received, and how many were invalid.",
    "debug/pause": "Stop processing changes.",
    "debug/resume": "End a pause.",
    "debug/status": "Print `running` or `paused`.",
    "debug/delay-nb-cfg-report SECONDS": "Delay the reports of `nb_cfg`, to test software that waits for them.",
    "debug/dump-local-bindings": "List the logical ports that are bound to this host's interfaces.",
    "debug/dump-local-datapaths": "List the switches and routers whose flows this host installs.",
    "debug/dump-related-ports": "List the logical ports that are relevant to this host.",
    "debug/dump-peer-ports": "List the pairs of ports that connect the local switches and routers.",
    "debug/dump-local-template-vars": "List this chassis's template variables.",
    "debug/dump-mac-bindings": "List the MAC bindings that this host tracks.",
    "debug/dump-lflow-conj-ids": "List the conjunction ids of logical flows.",
    "evpn/remote-vtep-list": "List the remote VTEPs that the routing daemon has learned.",
    "evpn/vtep-binding-list": "List the bindings of remote VTEPs to logical switches.",
    "evpn/vtep-multicast-group-list": "List the remote VTEPs that receive each switch's broadcasts.",
    "evpn/vtep-fdb-list": "List the MAC addresses behind remote VTEPs.",
    "evpn/vtep-arp-list": "List the IP addresses behind remote VTEPs.",
    "pyovn/observe REQUEST": "Used by `pyovn observe`. The format of the request is internal.",
}

_INTERCONNECTION = {
    "ic-nb-connection-status": "Print whether the interconnection northbound database is connected.",
    "ic-sb-connection-status": "Print whether the interconnection southbound database is connected.",
    "ic-nb-cluster-state-reset": "Like `nb-cluster-state-reset`, for the interconnection northbound database.",
    "ic-sb-cluster-state-reset": "Like `sb-cluster-state-reset`, for the interconnection southbound database.",
}

_IPSEC = {
    "exit [--no-cleanup]": "End the daemon, and remove its connections from strongSwan unless `--no-cleanup` is given.",
    "tunnels/show": "Print the settings and the state of each tunnel.",
    "tunnels/problems": (
        "List invalid settings of tunnels, and the error if strongSwan has not accepted the configuration."
    ),
    "refresh": "Load the connections into strongSwan again.",
    "ipsec/status": "List strongSwan's active connections.",
    "xfrm/policies": "List the kernel's IPsec policies.",
    "xfrm/state": "List the kernel's security associations.",
}

_OPENFLOW = {
    "exit [--cleanup]": "End the daemon. With `--cleanup`, also remove the datapath and its devices.",
    "ofproto/list": "List the bridges.",
    "ofproto/trace {[dp_name] odp_flow | bridge br_flow} [OPTIONS...] [-generate|packet]": (
        "Trace a packet through the OpenFlow tables. `--ct-next STATE` sets the result of the next conntrack lookup."
    ),
    "ofproto/trace-packet-out {[dp_name] odp_flow | bridge br_flow} [OPTIONS...] [packet] actions": (
        "Trace a packet, beginning with the given actions instead of table 0."
    ),
    "ofproto/detrace UFID": "List the OpenFlow flows that a megaflow was translated from.",
    "bridge/dump-flows [--offload-stats] bridge": "List a bridge's OpenFlow flows, including hidden ones.",
    "bridge/reconnect [bridge]": "Close all OpenFlow sessions, and connect to the configured controllers again.",
    "observe/read name": "Used by `pyovn observe` to read its samples.",
    "observe/stop name": "Used by `pyovn observe` to stop sampling.",
}
_MEGAFLOWS = {
    "dpif/show": "List the datapaths with their bridges and ports.",
    "upcall/show-compiled": "Print whether the slow path runs as machine code (true) or in the interpreter (false).",
    "dpif/show-unguarded": "List the kernel module's ports that lack the guard against crafted offloads, and why.",
    "dpif/remove-guard-at-exit": (
        "Remove that guard, the eBPF datapath and the blocks of unencrypted tunnels when this process ends, because "
        "Open vSwitch will follow it."
    ),
    "dpif/show-provider": "Print the datapath in use (module, eBPF or Python), and the reason for that choice.",
    "dpif/dump-dps": "List each bridge with its datapath type.",
    "dpif/dump-flows [-m] [--names | --no-names] bridge": "List the megaflows of one bridge.",
    "dpif/show-dp-features bridge": "List the features of a bridge's datapath.",
    ("dpif/set-dp-features [--force] bridge [feature [value]]"): (
        "Print a feature. Only `tnl_push_pop` of dummy devices can be changed."
    ),
    "dpctl/dump-dps": "List the datapaths.",
    "dpctl/show [-s] [dp...]": (
        "Print a datapath's hits, misses and ports, and the kernel module's own counters. `-s` adds the ports' "
        "counters."
    ),
    ("dpctl/dump-flows [-m] [--names] [--kernel] [dp] [filter=...] [type=...]"): (
        "List the megaflows. `-m` adds their ids and all fields. `slow_path:REASON` marks those that the kernel does "
        "not have. `--kernel` lists the kernel module's own flows instead."
    ),
    "dpctl/get-flow [dp] ufid": "Print one megaflow.",
    "dpctl/del-flow [dp] flow": "Delete one megaflow. Its next packet is translated again.",
    "dpctl/del-flows [dp]": "Delete all megaflows.",
    "revalidator/purge": "Delete all megaflows.",
    "revalidator/wait": "Bring all megaflows up to date.",
    "upcall/show": "Print the number of megaflows, their limit, and the duration of the revalidator's last round.",
    "upcall/disable-megaflows": (
        "Cache exact matches only, so that dumps show every field of every packet. This is slow."
    ),
    "upcall/enable-megaflows": "Cache flows with wildcards again.",
    (
        "dpif-netdev/pmd-rxq-show [-pmd core] [-secs secs] [dp] (there are no PMD threads)"
    ): "Print an empty list, for exporters.",
    "dpif-netdev/pmd-sleep-show [dp] (there are no PMD threads)": "Print an empty list, for exporters.",
    (
        "dpif-netdev/pmd-perf-show [-nh] [-it iter-history-len] [-ms ms-history-len] [-pmd core] [dp] (there are "
        "no PMD threads)"
    ): ("Print an empty list, for exporters."),
}
_CONNTRACK = {
    "dpctl/dump-conntrack [-m] [-s] [dp] [zone=N]": (
        "List the tracked connections. `-m` adds details, and `-s` time-outs."
    ),
    "dpctl/flush-conntrack [dp] [zone=N] [mark=X[/M]] [labels=Y[/N]] [ct-orig-tuple [ct-reply-tuple]]": (
        "Delete the connections that match every argument."
    ),
    "dpctl/ct-stats-show [-m] [dp] [zone=N]": "Count the connections by protocol. `-m` also counts them by TCP state.",
    "dpctl/ct-get-nconns [dp]": "Print the number of connections.",
    "dpctl/ct-get-maxconns [dp]": "Print the maximum number of connections.",
    "dpctl/ct-set-maxconns [dp] maxconns": "Set the maximum number of connections.",
    "dpctl/ct-get-limits [dp] [zone=N1[,N2]...]": "Print the limits and the connection counts of zones.",
    ("dpctl/ct-set-limits [dp] [default=L] [zone=N,limit=L]..."): (
        "Limit the number of connections in zones. 0 means no limit."
    ),
    "dpctl/ct-del-limits [dp] [default] [zone=N1[,N2]...]": "Remove the limits of zones.",
    "dpctl/ct-get-sweep-interval [dp]": "Print the interval at which expired connections are removed.",
    "dpctl/ct-set-sweep-interval [dp] ms": "Set the interval at which expired connections are removed.",
    "dpctl/ct-get-tcp-seq-chk [dp]": "Print whether TCP sequence numbers are checked strictly.",
    "dpctl/ct-enable-tcp-seq-chk [dp]": (
        "Check the sequence numbers of new TCP connections strictly, also when they are established."
    ),
    "dpctl/ct-disable-tcp-seq-chk [dp]": "Accept segments outside the window of established connections.",
    "dpctl/ipf-get-status [dp] [-m | --more]": "Print the settings and counters of fragment reassembly.",
    "dpctl/ipf-set-enabled [dp] v4 | v6": "Reassemble the fragments of an address family before conntrack.",
    "dpctl/ipf-set-disabled [dp] v4 | v6": "Stop reassembling the fragments of an address family.",
    "dpctl/ipf-set-max-nfrags [dp] maxfrags": "Limit the number of fragments that wait for reassembly.",
    "dpctl/ipf-set-min-frag [dp] v4 | v6 minfragment": "Set the minimum size of every fragment but the last, in bytes.",
}
_LAYER_2 = {
    "fdb/show bridge": "List the MAC addresses that a bridge has learned.",
    "fdb/add bridge port vlan mac": "Add a static MAC address.",
    "fdb/del bridge vlan mac": "Delete a static MAC address.",
    "fdb/flush [bridge]": "Delete the learned MAC addresses. Static ones stay.",
    "fdb/stats-show bridge": "Print the counters of MAC learning.",
    "fdb/stats-clear [bridge]": "Reset the counters of MAC learning.",
    "mdb/show bridge": "List the multicast groups that snooping has learned.",
    "mdb/flush [bridge]": "Delete the learned multicast groups.",
    "bond/list": "List the bonds with their modes and members.",
    "bond/show [port]": "Print the state of a bond's members.",
    "bond/hash mac [vlan] [basis]": "Print the hash that `balance-slb` uses for a source address.",
    "bond/migrate port hash member": "Move a hash to another member.",
    "bond/set-active-member port member": "Make a member the active one.",
    "bond/enable-member port member": "Use a member, until its carrier changes.",
    "bond/disable-member port member": "Stop using a member, until its carrier changes.",
    "bond/set-active-slave port slave": "The old name of `bond/set-active-member`.",
    "bond/enable-slave port slave": "The old name of `bond/enable-member`.",
    "bond/disable-slave port slave": "The old name of `bond/disable-member`.",
    "lacp/show [port]": "Print the LACP state of a bond's members and their partners.",
    "lacp/show-stats [port]": "Print the counters of LACP.",
    "stp/show [bridge]": "Print the root, and the roles and states of the ports, for STP.",
    "stp/tcn [bridge]": "Force an STP topology change.",
    "rstp/show [bridge]": "Print the root, and the roles and states of the ports, for RSTP.",
    "rstp/tcn [bridge]": "Force an RSTP topology change.",
    "qos/show interface": "Print an interface's queues with their counters.",
    "qos/show-types interface": "List the types of QoS that an interface supports.",
}
_TUNNELS = {
    "bfd/show [interface]": "Print the state of BFD sessions.",
    "bfd/standby [seconds [interface...]]": (
        "Report BFD as down on OVN's tunnels for at most this time, so that the gateways behind the interfaces take "
        "over. This ends when one of them fails. Without interfaces, change the time; 0 ends standby. "
        "Print the time that is left."
    ),
    "bfd/set-forwarding [interface] normal|false|true": "Override the result of BFD, or with `normal` use it again.",
    "ofproto/list-tunnels": "List the tunnel ports with the packets that each receives.",
    "tnl/ports/show -v": "List the local tunnel endpoints.",
    "tnl/egress_port_range [min max]": "Print or set the range of UDP source ports of tunnels.",
    "tnl/neigh/show": "List the neighbors that the switch has resolved for tunnels.",
    "tnl/neigh/set BRIDGE IP MAC": "Add a neighbor.",
    "tnl/neigh/flush": "Delete all neighbors.",
    "tnl/neigh/aging [SECS]": "Print or set the time after which an unused neighbor expires.",
    "tnl/arp/show": "The old name of `tnl/neigh/show`.",
    "tnl/arp/set BRIDGE IP MAC": "The old name of `tnl/neigh/set`.",
    "tnl/arp/flush": "The old name of `tnl/neigh/flush`.",
    "tnl/arp/aging [SECS]": "The old name of `tnl/neigh/aging`.",
    "ovs/route/show": "List the switch's own routes for tunnels.",
    "ovs/route/lookup ip_addr [pkt_mark=mark] [src=src_ip]": "Print the route to an address.",
    "ovs/route/add ip/plen dev [gw] [pkt_mark=mark] [src=src_ip]": "Add a route.",
    "ovs/route/del ip/plen [pkt_mark=mark]": "Delete a route.",
}
_DUMMY = {
    (
        "netdev-dummy/receive name [--qid queue_id] packet|flow [--len packet_len]"
    ): "Make a dummy device receive a packet.",
    "netdev-dummy/set-admin-state [netdev] up|down": "Set one dummy device, or all, up or down.",
    "netdev-dummy/conn-state [netdev]": "Print whether a dummy device's stream is connected.",
    "netdev-dummy/ip4addr [netdev] ipaddr/mask-prefix-len": "Add an IPv4 address to a dummy device.",
    "netdev-dummy/ip6addr [netdev] ip6addr": "Add an IPv6 address to a dummy device.",
    "dpif-dummy/change-port-number dp port new-number": "Give a port of a dummy datapath another number.",
    "time/stop": "Stop the daemon's clock.",
    "time/warp [large_msecs] msecs": "Advance the clock by `msecs`, or by `large_msecs` in steps of `msecs`.",
}

_REVOCATION = {
    "ovsdb-server/get-revocation-file": "Print the file that lists the revoked certificates, which the server refuses."
}
_REMOTES = {"set-remotes NB SB": "Use these lists of remotes for the two databases, until the daemon restarts."}
_OWN = "Commands of this daemon"

COMMANDS: Mapping[str, Mapping[str, Mapping[str, str]]] = {
    "ovsdb-server": {_OWN: _DATABASES | _CERTIFICATES | _REVOCATION},
    "ovn-northd": {_OWN: _STANDBY | _SOUTHBOUND | _WRITER | _NORTHD | _REMOTES | _CERTIFICATES | _STOPWATCHES},
    "ovn-central": {"Databases": _DATABASES, "Compilation": _STANDBY | _SOUTHBOUND | _WRITER | _NORTHD | _STOPWATCHES},
    "ovn-controller": {_OWN: _CONTROLLER | _WRITER | _CERTIFICATES | _STOPWATCHES},
    "ovn-controller-vtep": {
        _OWN: {"vtep-connection-status": "Print whether the VTEP's database is connected."} | _SOUTHBOUND | _WRITER
    },
    "ovn-ic": {_OWN: _STANDBY | _SOUTHBOUND | _WRITER | _INTERCONNECTION | _STOPWATCHES},
    "ovs-monitor-ipsec": {_OWN: _IPSEC},
    "ovs-vswitchd": {
        "Bridges and OpenFlow": _OPENFLOW,
        "Datapaths and megaflows": _MEGAFLOWS,
        "Connection tracking": _CONNTRACK,
        "MAC learning, bonds, spanning trees and queues": _LAYER_2,
        "Tunnels": _TUNNELS,
        "For tests with --enable-dummy": _DUMMY,
    },
}
"""For each daemon, its commands under their headings."""


def sections(daemon: str) -> dict[str, Mapping[str, str]]:
    """A daemon's own commands, and then the common ones that it does not replace."""
    own = {usage.split()[0] for commands in COMMANDS[daemon].values() for usage in commands}
    common = {usage: text for usage, text in EVERY_DAEMON.items() if usage.split()[0] not in own}
    return {**COMMANDS[daemon], "Commands of every daemon": common}
