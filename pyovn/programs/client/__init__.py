"""The connections of command lines."""
