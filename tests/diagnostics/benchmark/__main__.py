"""The command line.

    run FIRST:END [MISTAKES_FOR_EACH_SEED [TOTAL]]
    quick FIRST:END [MISTAKES_FOR_EACH_SEED [TOTAL]]
    sum FILE...
    replay FILE SEED NUMBER [COMMAND...]

`Trial.is_quick` explains the difference between `run` and `quick`. Both print one JSON record on each line. The last
record has the scores for `make figures`.
"""

from __future__ import annotations

import gc
import importlib
import json
import logging
import pkgutil
import sys
from pathlib import Path

from tests.diagnostics.benchmark import sites, tools
from tests.diagnostics.benchmark.forks import Crash, in_fork
from tests.diagnostics.benchmark.generate import Mistake
from tests.diagnostics.benchmark.score import scores, summary
from tests.diagnostics.benchmark.trial import Trial

MISTAKES_FOR_EACH_SEED = 32


def _import_tools() -> None:
    """Import the modules that the tools load on demand, which each fork would otherwise import again."""
    for name in ("pyovn.commands", "pyovn.cli.answers", "pyovn.cli.nbctl", "pyovn.diagnostics"):
        for module in pkgutil.walk_packages(importlib.import_module(name).__path__, f"{name}."):
            importlib.import_module(module.name)


def _run_seed(seed: int, count: int, is_quick: bool) -> list[dict]:
    """Print the records of one seed. Returns those of its mistakes."""
    gc.enable()
    trial = Trial(sites.build(seed), seed, is_quick=is_quick)
    print(json.dumps(trial.prepare()), flush=True)
    kept = []
    for case in trial.cases(count):
        print(json.dumps(case), flush=True)
        kept.append(case)
    return kept


def _run(
    seeds: range, count: int = MISTAKES_FOR_EACH_SEED, total: int = sys.maxsize, *, is_quick: bool = False
) -> None:
    """Run the seeds, until one of them has brought the number of mistakes to `total`."""
    _import_tools()
    cases = []
    for seed in seeds:
        try:
            cases += in_fork(_run_seed, seed, count, is_quick, limit_s=0)
        except Crash as crash:
            print(json.dumps({"seed": seed, "crash": str(crash)}), flush=True)
        if len(cases) >= total:
            break
    if cases:
        print(json.dumps({"scores": scores(cases)}))


def _read(names: list[str]) -> list[dict]:
    return [json.loads(line) for name in names for line in Path(name).read_text().splitlines()]


def _replay(case: dict, commands: list[str]) -> None:
    """Make a recorded mistake again. Print the answer, and the output of further commands on the same host."""
    trial = Trial(sites.build(case["seed"]), case["seed"])
    trial.prepare()
    trial.make(Mistake(**case["mistake"]))
    for command in case["harmless"]:
        trial.site.lab.must(trial.site.centrals[case["mistake"]["host"]], command)
    trial.site.lab.wait(0.3)
    host = case["why"]["host"]
    for command in (
        f"pyovn why --no-preview --outside={tools.OUTSIDE_FILE}{tools.remotes(trial.site, host)} {case['question']}",
        *commands,
    ):
        outcome = trial.site.lab.sh(host, command)
        print(f"{host}# {command}\n{outcome.out}{outcome.err}")


def main(action: str, *words: str) -> None:
    gc.set_threshold(100_000)
    logging.getLogger().addHandler(logging.NullHandler())
    if action in ("run", "quick"):
        _run(range(*map(int, words[0].split(":"))), *map(int, words[1:]), is_quick=action == "quick")
    elif action == "sum":
        print(*summary(_read(list(words))), sep="\n")
    else:
        wanted = (int(words[1]), int(words[2]))
        (case,) = (each for each in _read([words[0]]) if (each.get("seed"), each.get("number")) == wanted)
        _replay(case, list(words[3:]))


if __name__ == "__main__":
    main(*sys.argv[1:])
