"""The model of the world outside the databases: physical segments, routers and machines, guests, other zones and
gateway bridges.

`network/outside_model.py` has its types, and `file.py` reads and writes it. Each other module answers the questions
about one part. It uses the user's entry if there is one, and otherwise derives a default from the databases. Defaults
are derived on first use, so that a question reads only the rows near its path; `defaults.py` collects all of them.
`facts.py` has the statements about the outside on which a result can rest.
"""
