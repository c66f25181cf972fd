#!/usr/bin/env python3
"""Prints a free port of loopback for a server that is about to start.

A closed connection keeps the port in TIME_WAIT for a minute. The kernel does not assign it again in that time, but a
listener with SO_REUSEADDR, as Trireme's and Go's, can bind it.
"""

import socket

with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()):
    listener.accept()[0].close()  # The side that closes first enters TIME_WAIT.
    print(listener.getsockname()[1])
