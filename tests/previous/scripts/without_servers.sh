# archive
pyovn why --nb=copies.tar.gz --json vm1 db1 tcp/5432

# help
pyovn --traceback help json
pyovn --version

# demo
pyovn demo --verbose

# lab
pyovn lab --example
printf '```console\n# ovn-nbctl ls-add red\n```\n' >page.md
pyovn lab --quiet --json page.md

# lab from databases
pyovn lab --nb=nb.db --sb=sb.db $KEYS --outside=outside.toml --serve=served --detach --tcp
pyovn lab --at=served --timeout=120 --stop
pyovn lab --srcdir=sources

# undo
pyovn undo --file=nb.db --all --json

# ovsdb-tool
ovsdb-tool create made.db nb.ovsschema
ovsdb-tool transact made.db '["OVN_Northbound", {"op": "insert", "table": "Logical_Switch", "row": {}}]'
ovsdb-tool query nb.db '["OVN_Northbound", {"op": "select", "table": "ACL", "where": []}]'
ovsdb-tool compact nb.db compacted.db
ovsdb-tool convert nb.db nb.ovsschema converted.db
ovsdb-tool needs-conversion nb.db nb.ovsschema
ovsdb-tool --more show-log nb.db
ovsdb-tool db-name nb.db
ovsdb-tool db-version nb.db
ovsdb-tool db-cksum nb.db
ovsdb-tool db-is-standalone nb.db
ovsdb-tool db-is-clustered nb.db  # 2
ovsdb-tool schema-name nb.ovsschema
ovsdb-tool schema-version nb.ovsschema
ovsdb-tool schema-cksum nb.ovsschema
ovsdb-tool compare-versions 1.0.0 '>' 2.0.0  # 2
ovsdb-tool help
ovsdb-tool list-commands

# ovsdb-tool with clusters
ovsdb-tool create-cluster first.db nb.db unix:first.sock
ovsdb-tool join-cluster second.db OVN_Northbound unix:second.sock unix:first.sock
ovsdb-tool db-cid first.db
ovsdb-tool db-sid first.db
ovsdb-tool db-local-address first.db
ovsdb-tool check-cluster first.db
ovsdb-tool cluster-to-standalone standalone.db first.db

# replace and restore
install -D /bin/true upstream/sbin/ovsdb-server
pyovn replace --prefix=upstream --check --json --timeout=60  # 2
pyovn replace --prefix=upstream --force ovsdb-server
pyovn restore --prefix=upstream --check --json --timeout=60
pyovn restore --prefix=upstream --force ovsdb-server

# restore with the changes, and doctor with a prefix, neither of which finds its files
pyovn restore --prefix=absent --keep-changes ovn-northd  # 2
pyovn doctor --prefix=absent  # 2

# sample, and undo with --nb
pyovn sample openstack
pyovn undo --nb=nb.db --json

# samples by name, and completion (since 26.3.13)
pyovn problems --sample=openstack
pyovn lab --sample=openstack --command=show
pyovn completion bash
