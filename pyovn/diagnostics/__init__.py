"""The tools that explain a network. They work with pyovn's daemons and with upstream's, and change no configuration.

`model/` reads the network from its databases, `engine/` follows packets through it, and `tools/` has one package for
each use of these two. Their command lines are in `pyovn.cli`.

A result that could not be established is reported as unknown or not checked, never as correct.
"""
