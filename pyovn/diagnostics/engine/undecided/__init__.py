"""Finds the traffic whose outcome is undefined, and the health checks that cannot be answered.

The shared rules are in `catalogue/`.
"""
