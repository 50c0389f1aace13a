# Variables and functions for every command that a host runs.
NB=unix:$OVN_RUNDIR/ovnnb_db.sock
SB=unix:$OVN_RUNDIR/ovnsb_db.sock

# eventually CONDITION: waits until the condition holds.
eventually() {
    until eval "$1"; do
        [ "$SECONDS" -lt "$PATIENCE_S" ] || return 99
        sleep 0.2
    done
}

# interrupt_when CONDITION COMMAND...: runs a command that never ends, and presses Ctrl-C once the condition holds.
# The condition can read the file `output`.
interrupt_when() {
    # Without job control, a background job ignores SIGINT.
    set -m
    : >output
    "${@:2}" >output &
    local job=$!
    eventually "! kill -0 $job || { $1; }" >&2
    kill -INT $job
    cat output
    wait $job
}

# uuid TABLE CONDITION: prints the UUID of a northbound row.
uuid() {
    ovn-nbctl --bare --columns=_uuid find "$@"
}
