"""Text tools such as grep, sed, awk and sort.

Each is a function of its arguments and its input text, without access to files, the network or other programs. Regular expressions run in
linear time, so no pattern can hang the lab.
"""
