"""Tests of the files that `make dist` has built. `make test-dist` runs them."""
