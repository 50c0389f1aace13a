"""Tests of third-party software with pyovn's Debian package, each in its own simulated machine. `make test-clients` runs them."""
