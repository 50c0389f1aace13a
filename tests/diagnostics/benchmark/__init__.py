"""Measures how often `pyovn why`, `problems` and `doctor` find a generated mistake, and whether their fixes do harm.

    python -m tests.diagnostics.benchmark run 0:10 >results.jsonl
    python -m tests.diagnostics.benchmark sum results.jsonl

A seed chooses a working network (`sites.py`), on which many mistakes are made (`generate.py`), each in a fork of the
process. A mistake is kept if it breaks a connection in the lab. `harmless.py` then commits a few other transactions,
`trial.py` runs the tools as a user does, with and without the log, and `score.py` judges their output. Set
`PYTHONHASHSEED=0` to get the same mistakes in each run.
"""
