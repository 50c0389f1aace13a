"""Changes to flows, groups and meters, by controllers and by timeouts.

Every change is a transaction (`transaction.py`), which packets see completely or not at all. A command that fails
raises `OpenFlowError` and leaves the tables unchanged.
"""
