"""Command lines of every tool for `NETWORK`, each with its exit status and a part of its output."""

GET = """python3 -c 'import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1]).read().decode())' """
MAP = f"""
rm -f url; pyovn map --port=0 >url & trap "kill $!" EXIT
until [ -s url ] && {GET} "$(cat url)state" | grep -q '"connected": true'; do kill -0 $! || exit 9; sleep 0.2; done
{GET}"""

COMMANDS = (
    ("pyovn why vm1 db1 tcp/5432", 0, "yes: "),
    ("pyovn why vm1 10.0.9.9 tcp/5432", 0, "yes: "),
    ("pyovn why vm2 db1 tcp/5432", 1, "ACL to-lport 1001 of port group servers drops it"),
    ("pyovn why --no-hosts internet 172.16.0.10 tcp/80", 0, "yes: "),
    ("pyovn why --from any --to db1", 0, "tcp/5432"),
    (r"printf 'must vm1 db1 tcp/5432\nnever vm2 db1\nnever internet db1\n' | pyovn check -", 0, "3 of 3 hold"),
    ("echo must vm2 db1 tcp/5432 | pyovn check -", 1, "ACL to-lport 1001"),
    ("echo never internet vm1 | pyovn check -", 1, "0 of 1 hold"),
    ("pyovn problems", 0, "other_config:mcast_snop has no effect"),
    ("pyovn preview acl-del servers", 0, "gained"),
    ("echo never vm2 db1 >gate; pyovn preview --check=gate acl-del servers", 1, "1 line of gate would newly fail"),
    ("pyovn preview --may-exist lsp-add web vm4 -- lsp-del vm1", 0, "lost"),
    ("pyovn graph", 0, "router r1  gateway on "),
    (f'{MAP} "$(cat url)state"', 0, "mcast_snop"),
    (f'{MAP} "$(cat url)why?from=vm2&to=db1&traffic=tcp/5432"', 0, "ACL to-lport 1001 of port group servers drops it"),
    (f'{MAP} "$(cat url)metrics"', 0, 'ovn_ports{state="up"} 3'),
)
