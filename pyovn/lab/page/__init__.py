"""Runs a tutorial page in the lab, and compares its output with the page.

A page is read into steps, each step is assigned to a host, and the steps run in order. Pages from the web leave out hosts and setup, so
these are inferred. The report lists every block that was not run, and every difference that is not known to vary between runs.
"""
