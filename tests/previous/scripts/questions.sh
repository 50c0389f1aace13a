# why
pyovn why $DATABASES $KEYS $PATIENT --json --direct --no-hosts --no-preview vm1@10.0.1.2 address:10.0.9.1 tcp/80
pyovn why $DATABASES --json --preview --history --backup=nb.backup vm3 db1 tcp/5432  # 1
pyovn why $DATABASES --json --packets --all --from switch:web,-vm3 --to @databases all except tcp/22
pyovn why $DATABASES --json vm1 dhcp
pyovn why $DATABASES vm1 nobody  # 2

# why with a size
pyovn why $DATABASES --json --no-history --size=1000 vm1 vm3

# check
pyovn check $DATABASES $KEYS $PATIENT --json --all --no-hosts --well-behaved --outside=outside.toml failing.txt  # 1

# outside
pyovn outside $DATABASES $KEYS $PATIENT --json --all --no-hosts --outside=outside.toml

# problems
pyovn problems $DATABASES $KEYS $PATIENT --json --fail-on-error

# preview
pyovn preview $DATABASES $KEYS $PATIENT --json --all --check=policy.txt --well-behaved --outside=outside.toml \
    lsp-set-enabled vm1 disabled  # 1

# doctor
pyovn doctor $DATABASES --timeout=120 --json

# graph
pyovn graph $DATABASES $TLS --output=graph.svg all

# map
interrupt_when 'curl -sf 127.0.0.1:8700/metrics' pyovn map $DATABASES $TLS --listen=127.0.0.1 --port=8700 --name=map
