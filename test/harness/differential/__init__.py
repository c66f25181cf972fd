"""Sends the same requests to upstream's control plane and to ours, and compares what both answer."""
