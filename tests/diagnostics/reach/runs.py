"""The command line of the scripts that compare answers with packets: `FIRST:END [COUNT_FOR_EACH_SEED]`."""

import gc
import sys
from collections import Counter


def run_seeds(compare, default_count, noun):
    """Call `compare(seed, count)` for each seed, and print its wrong and unknown results, and then the totals.

    Returns the exit status.
    """
    gc.set_threshold(100_000)
    total = Counter()
    failures = 0
    for seed in range(*map(int, sys.argv[1].split(":"))):
        results, wrong = compare(seed, int(sys.argv[2]) if sys.argv[2:] else default_count)
        total = total + results
        failures = failures + len(wrong)
        gc.unfreeze()
        gc.collect()
        if results["unknown"]:
            print(f"seed {seed}: {results['unknown']} unknown")
        print(*wrong, sep="\n", end="\n" * bool(wrong), flush=True)
    print(f"{total.total()} {noun}: {dict(total)}, {failures} wrong")
    return int(failures > 0)
