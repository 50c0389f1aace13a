#!/bin/sh
# pings.sh COUNT PING-ARGUMENT...: pings, and fails unless each of the first COUNT requests is answered. A plain `ping -c` would count a late
# reply to its last request as lost; with a deadline it goes on until enough have come. Prints the first replies and the summary.
count=$1
shift
ping -n -c "$count" -w $((120 + count / 10)) "$@" | awk -v count="$count" '
    !/bytes from/ || NR <= 6 { print }
    /bytes from/ && match($0, /icmp_seq=[0-9]+/) { answered[substr($0, RSTART + 9, RLENGTH - 9)] }
    END {
        for (number = 1; number <= count; number++) if (!(number in answered) && ++lost <= 20) print "no reply to request " number
        print lost + 0 " of " count " lost"
        exit lost > 0
    }'
