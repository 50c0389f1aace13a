"""The networks, daemons and measurements that the benchmarks share. None of them is a benchmark itself."""
