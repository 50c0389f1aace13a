"""Tests that judge a switch by what the kernel does without it. `tests/kernels/counters.sh` runs them."""
