"""The parts of `bench/wide.py`.

`site.py` runs one implementation and measures it, and `shapes.py` builds the networks. Each other module has a `GROUP`
of cases, except `report.py`, which prints the results.
"""
