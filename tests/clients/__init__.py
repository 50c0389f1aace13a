"""Other people's software on the Debian package, each in a machine of its own. `make test-clients` runs these tests."""
