"""OpenStack for `test_openstack.py`: real Neutron with its OVN agent, and Octavia's OVN provider.

The tests do the work of Nova.
"""
