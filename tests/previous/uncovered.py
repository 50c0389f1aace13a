"""The documented commands and options that need no case, with the reasons."""

PROGRAMS = {
    **dict.fromkeys(
        ("ovsdb-server", "ovn-northd", "ovn-controller", "ovs-vswitchd", "ovn-ctl", "ovs-ctl", "ovs-pki"),
        "they set up and run the hosts of this suite; their other uses need systemd or several hosts",
    ),
    **dict.fromkeys(
        ("ovs-vsctl", "ovs-ofctl", "ovs-dpctl", "ovs-appctl", "ovn-appctl", "ovn-detrace", "ovn-debug"),
        "upstream defines their results, and `make test-upstream` runs them; only common commands have cases",
    ),
    **dict.fromkeys(("ovn-ic", "ovn-ic-nbctl", "ovn-ic-sbctl"), "they need several availability zones"),
    **dict.fromkeys(("ovn-controller-vtep", "vtep-ctl"), "they need a VTEP gateway"),
    **dict.fromkeys(("ovn-cni", "ovs-docker"), "they need a container runtime"),
    "ovn-central": "it is a daemon, which only combines ovsdb-server and ovn-northd",
    "ovs-monitor-ipsec": "it needs strongSwan",
    "ovs-tcpdump": "it passes its options to tcpdump",
}

NAMES = {
    r"pyovn check (must|never)|pyovn why shop": "the help lists it like a command, but it is an example of input",
    r"pyovn manual( --path)?": "it needs the site that `make docs` builds",
    r"pyovn lab --(real|yes)": "it starts the daemons of several hosts",
    r"pyovn \w+ --(nb|sb|sample|no-leader-only|timeout|private-key|certificate|ca-cert|ssl-[\w-]+)": (
        "all commands share one parser for it, which tests/commands/test_sources.py tests"
    ),
    r".* --(bootstrap-ca-cert|peer-ca-cert|ssl-ciphersuites)": "it needs a server with TLS",
    r"ovsdb-client --(rotate|syslog-target|record|replay)": "it only affects logs and recordings",
    r"ovsdb-client unlock": "a new session holds no lock",
}
"""Patterns for a program with a command or an option."""
