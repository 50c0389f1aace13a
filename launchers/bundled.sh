#!/bin/sh
# @PROGRAM@, with the Python beside it. The path is resolved, so that a daemon of the bundle keeps loading the modules of its own build after an upgrade.
self=$(command -p readlink -f "$0")
build=${self%/bin/*}
# Python reads these two even with -I.
unset PYTHONEXECUTABLE __PYVENV_LAUNCHER__
exec "$build/bin/@PYTHON@" -I -S -B -X utf8 @ROLE@ -c \
    'import sys; sys.path.append(sys.argv.pop(1)); sys.argv[0] = "@PROGRAM@"; from @MODULE@ import main; sys.exit(main())' \
    "$build/lib/@PYTHON@/site-packages" "$@"
