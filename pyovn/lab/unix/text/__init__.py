"""Text tools such as grep, sed, awk and sort.

Each tool is a function of its arguments and an `Input`, which gives access to standard input and to the simulated
host's files. A tool cannot use the network or run other programs. Regular expressions run in linear time, so no pattern
can hang the lab.
"""
