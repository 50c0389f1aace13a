"""Kubernetes from conda-forge, with ovn-kubernetes, for `test_kubernetes.py` and `test_kubernetes_module.py`."""
