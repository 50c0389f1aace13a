"""The command line: `run FIRST:END [MISTAKES_FOR_EACH_SEED]`, `sum FILE...`, or `replay FILE SEED NUMBER [COMMAND...]`."""

from __future__ import annotations

import gc
import json
import logging
import sys
from pathlib import Path

from tests.diagnostics.benchmark import sites, tools
from tests.diagnostics.benchmark.forks import in_fork
from tests.diagnostics.benchmark.generate import Mistake
from tests.diagnostics.benchmark.score import summary
from tests.diagnostics.benchmark.trial import Trial

MISTAKES_FOR_EACH_SEED = 32


def _run(seed: int, count: int) -> None:
    gc.enable()
    trial = Trial(sites.build(seed), seed)
    print(json.dumps(trial.prepare()), flush=True)
    for case in trial.cases(count):
        print(json.dumps(case), flush=True)


def _read(names: list[str]) -> list[dict]:
    return [json.loads(line) for name in names for line in Path(name).read_text().splitlines()]


def _replay(case: dict, commands: list[str]) -> None:
    """Make a recorded mistake again. Print the answer, and the output of further commands on the same host."""
    trial = Trial(sites.build(case["seed"]), case["seed"])
    trial.prepare()
    trial.make(Mistake(**case["mistake"]))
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
    if action == "run":
        for seed in range(*map(int, words[0].split(":"))):
            in_fork(_run, seed, int(words[1]) if words[1:] else MISTAKES_FOR_EACH_SEED, limit_s=0)
    elif action == "sum":
        print(*summary(_read(list(words))), sep="\n")
    else:
        (case,) = (each for each in _read([words[0]]) if (each["seed"], each.get("number")) == (int(words[1]), int(words[2])))
        _replay(case, list(words[3:]))


if __name__ == "__main__":
    main(*sys.argv[1:])
