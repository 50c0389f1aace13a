"""Runs a tutorial page in the lab, and compares the commands' output with the output that the page shows.

A page is parsed into steps, each of which is a command with its expected output. Each step is assigned to a host, and
the steps run in order. Pages from the web often omit host names and setup commands, so these are inferred. The report
lists every block that was not run, and every difference that is not known to vary between runs.
"""
