#!/bin/sh
# /usr/bin/pyovn of the package pyovn-tools. The full package's command comes first, because it has the version of the daemons.
[ -x /usr/lib/pyovn/bin/pyovn ] && exec /usr/lib/pyovn/bin/pyovn "$@"
exec /usr/lib/pyovn-tools/bin/pyovn "$@"
