"""Applies the Open_vSwitch database to ovs-vswitchd, and writes the resulting state back.

`wanted.py` parses rows, `bridges.py` and `interfaces.py` apply them, `applied.py` holds the state, and `report.py`
updates the database. Only changed rows are read, and a large change is spread over several event loop iterations.
Opening a device is requested through `Ofproto.effects`, so a port joins its bridge only after the device provider has
opened it.

`cur_cfg` advances only after all devices are open or have failed. A port that is invalid or cannot be opened gets an
`Interface.error`, and the rest of the configuration is applied. Failed devices are retried when the host's devices
change.
"""
