"""The tables that `make figures` measures, and how they get into the manual."""
