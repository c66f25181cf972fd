"""Sends the same requests to upstream's control plane and to ours, and compares what both answer."""

import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "test/scripts"))  # for the package `cluster`
