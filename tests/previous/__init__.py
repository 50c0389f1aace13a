"""Runs the previous release beside the checkout, and checks the promises of docs/api.md: `make test-previous`."""
