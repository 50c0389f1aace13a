"""The parts of `bench/packets.py`: the compared networks, the measurements and the result table."""
