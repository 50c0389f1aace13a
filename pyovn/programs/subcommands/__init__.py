"""The commands of `pyovn`; `programs/pyovn.py` lists them."""
