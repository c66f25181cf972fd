"""What the Python tests and benchmarks share: machines, clusters, clients, and the comparison with upstream.

Each folder of programs has a link `harness` to this one, so they import it wherever they are started from.
"""
