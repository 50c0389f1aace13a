# shellcheck shell=sh
# A cluster of three of Open vSwitch's servers (REAL_SERVER, REAL_TOOL) on Unix sockets in this directory, with pyovn's ovn-northd.
# With the usual timer of a second, a leader that waits for a processor would be replaced.
python3 -m pyovn.schemas schemas
$REAL_TOOL --election-timer=4000 create-cluster nb1.db schemas/ovn-nb.ovsschema unix:nb1.raft
$REAL_TOOL --election-timer=4000 create-cluster sb1.db schemas/ovn-sb.ovsschema unix:sb1.raft

for n in 2 3; do
    $REAL_TOOL join-cluster nb$n.db OVN_Northbound unix:nb$n.raft unix:nb1.raft
    $REAL_TOOL join-cluster sb$n.db OVN_Southbound unix:sb$n.raft unix:sb1.raft
done
for n in 1 2 3; do
    $REAL_SERVER --detach --no-chdir --pidfile=$n.pid --log-file=$n.log -vconsole:off \
        --unixctl=$n.ctl --remote=punix:$n.sock nb$n.db sb$n.db
done
for n in 1 2 3; do
    ovsdb-client wait unix:$n.sock OVN_Northbound connected
    ovsdb-client wait unix:$n.sock OVN_Southbound connected
done

SERVERS=unix:1.sock,unix:2.sock,unix:3.sock
ovn-northd --detach --no-chdir --pidfile=northd.pid --log-file=northd.log -vconsole:off \
    --unixctl=northd.ctl --ovnnb-db=$SERVERS --ovnsb-db=$SERVERS
ovn-nbctl --db=$SERVERS --wait=sb ls-add net0 -- lsp-add net0 vm1
ovn-sbctl --db=$SERVERS --bare --columns=logical_port list Port_Binding
