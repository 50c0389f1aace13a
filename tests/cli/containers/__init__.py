"""Tests of the CNI plugin and ovs-docker."""
