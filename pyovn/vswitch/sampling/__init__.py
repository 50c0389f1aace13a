"""Where sampled packets go: to IPFIX collectors, and to `pyovn observe`.

Translation adds `Sample` actions (`xlate/sampling.py`). The datapath passes their packets up, and `datapath/upcalls.py` passes them here.
"""
