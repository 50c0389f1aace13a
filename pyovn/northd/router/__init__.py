"""The logical flows of routers, one feature in each module.

A generator is a function of the engine and one parsed router, port or rule; `northd/contents.py` lists them all. It
reads only through the engine and keeps no state, so the engine reruns it exactly when its inputs change. Given a bad
row, it yields no flow, and `northd/problems/` reports the mistake.
"""
