# ovn-trace
ovn-trace --db=$SB --no-leader-only --detailed --summary --minimal --no-friendly-names web 'inport == "vm1"'
ovn-trace --all --ct=new --lb-dst=10.0.1.4:80 --select-id=1 --ovs --rows web 'inport == "vm1" && ip4'
ovn-trace --detach --unixctl=$HOME/trace.ctl --pidfile --overwrite-pidfile --monitor --no-chdir --user=root
ovn-appctl -t $HOME/trace.ctl exit

# ovn-sbctl
ovn-sbctl --db=$SB $PATIENT --no-shuffle-remotes init -- --filter=node1 show -- count-flows web
ovn-sbctl --uuid --ovs --stats --vflows lflow-list db -- dump-flows web
ovn-sbctl --dry-run --may-exist chassis-add spare geneve 192.0.2.9 -- lsp-unbind vm1 -- lsp-bind vm1 spare \
    -- --if-exists chassis-del spare -- ip-multicast-flush web
ovn-sbctl chassis-del missing  # 1
ovn-sbctl --dry-run --inactivity-probe=0 set-connection punix:more.sock -- get-connection -- del-connection \
    -- --bootstrap set-ssl key cert ca -- get-ssl -- del-ssl
ovn-sbctl --format=json --data=json --pretty list Chassis
ovn-sbctl --no-wait --wait=none --print-wait-time show  # 1
ovn-sbctl --oneline --bare --no-headings --columns=name find Chassis
ovn-sbctl --dry-run --id=@set create Address_Set name=a -- set Address_Set a addresses=x \
    -- add Address_Set a addresses y -- remove Address_Set a addresses x -- get Address_Set a addresses \
    -- clear Address_Set a addresses -- --all destroy Address_Set -- wait-until Chassis node1 -- comment text

# ovsdb-client reads
ovsdb-client $PATIENT --verbose=warn --log-file --syslog-method=null list-dbs $NB
ovsdb-client $TLS --leader-only get-schema $NB
ovsdb-client --db-change-aware get-schema-version $NB OVN_Northbound
ovsdb-client --no-db-change-aware get-schema-cksum $NB
ovsdb-client --bare --no-headings list-tables $NB
ovsdb-client list-columns $NB ACL
ovsdb-client --format=json --data=json --pretty dump $NB ACL
ovsdb-client query $NB '["OVN_Northbound", {"op": "select", "table": "ACL", "where": []}]'
ovsdb-client wait $SB OVN_Southbound connected
ovsdb-client needs-conversion $NB nb.ovsschema

# ovsdb-client waits
interrupt_when '[ -s output ]' ovsdb-client --timestamp monitor-cond $NB '[true]' ACL  # 130
interrupt_when '[ -s output ]' ovsdb-client monitor-cond-since $NB '[true]' ACL  # 130
interrupt_when '[ -s output ]' ovsdb-client lock $NB mine  # 130
interrupt_when '[ -s output ]' ovsdb-client steal $NB mine  # 130
ovsdb-client --detach --no-chdir --pidfile --overwrite-pidfile --monitor --user=root --no-self-confinement \
    --unixctl=$HOME/client.ctl monitor $NB ACL >monitored 2>&1
ovs-appctl -t ovsdb-client exit

# ovsdb-client writes
ovsdb-tool create spare.db nb.ovsschema
ovsdb-server --detach --no-chdir --unixctl=$HOME/spare.ctl --remote=punix:$HOME/spare.sock spare.db
ovsdb-client backup $NB | ovsdb-client --force restore unix:$HOME/spare.sock
ovsdb-client transact unix:$HOME/spare.sock '["OVN_Northbound", {"op": "delete", "table": "Port_Group", "where": []}]'
ovsdb-client convert unix:$HOME/spare.sock nb.ovsschema
ovs-appctl -t $HOME/spare.ctl ovsdb-server/compact
ovs-appctl -t $HOME/spare.ctl exit
