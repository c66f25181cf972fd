"""What the Python tests and benchmarks share: machines, clusters, clients, and the comparison with upstream.

Each folder of programs has a link `harness` to this one, so they import it wherever they are started from.
"""

import pathlib
import sys

# What tools/fetch_pyyaml.sh has installed for this Python.
sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "build/python" / sys.implementation.cache_tag))
