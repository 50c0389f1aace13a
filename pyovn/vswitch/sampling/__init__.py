"""The consumers of sampled packets: IPFIX exporters and `pyovn observe`.

Translation adds `Sample` actions (`xlate/sampling.py`). The datapath sends their packets to ovs-vswitchd as upcalls,
and `datapath/upcalls.py` passes them here.
"""
