"""Physical flows: the OpenFlow tables between network interfaces and the logical pipelines.

Each module is a query from one row, such as a port or a tunnel, to its flows. `controller/rules.py` lists them. Table
numbers, registers and tunnel encodings equal upstream's, so that pyovn and upstream hosts work together. Begin with
`ports.py`.
"""
