"""Machines with a cluster of upstream's programs and its workloads, for the tests and the benchmark of a takeover."""
