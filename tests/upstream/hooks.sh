# The end of the `atlocal` file that a `testsuite` script reads at its start.

# Skip the calls of `--version`, and the checks of the C library's allocator, which slow Python down.
at_tested=
unset MALLOC_PERTURB_ MALLOC_CHECK_

# The script runs this variable at the start of each test, which is after it has defined its functions.
at_traceon=replace_functions

# Go on after a mismatch, so that a harmless one does not hide a later one. The test still fails.
record_mismatch () {
    echo "MISMATCH at $1$2"
    echo 1 >"$at_status_file"
    echo "$1" >>"$SCRATCH/mismatches"
    test "$(wc -l <"$SCRATCH/mismatches")" -lt 500 || exit 1
}

replace_functions () {
    at_fn_log_failure () {
        record_mismatch "$(cat "$at_check_line_file")"
    }

    at_fn_check_skip () {
        case $1 in
        99) record_mismatch "${2##*/}" ": hard failure";;
        77) echo 77 >"$at_status_file"; exit 77;;
        esac
    }

    # Poll more often than once a second, which is where the suites otherwise spend much of their time.
    ovs_wait () {
        local give_up=$((SECONDS + PATIENCE)) pause=0.05
        test -e "$SCRATCH/mismatches" && give_up=$((SECONDS + 1 + PATIENCE / 4))
        until ovs_wait_cond; do
            if test $SECONDS -ge $give_up; then
                ovs_wait_failed
                record_mismatch "$1" ": waited in vain $2"
                test $((++vain_waits)) -lt 3 || exit 1
                return
            fi
            sleep $pause
            pause=0.2
        done
    }
}
