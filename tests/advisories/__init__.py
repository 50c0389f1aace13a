"""One test for each of several published vulnerabilities of Open vSwitch and OVN, to show that pyovn lacks it."""
