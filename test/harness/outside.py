#!/usr/bin/env python3
"""outside.py ADDRESS: the world beyond a host. Its DNS knows only outside.test, and port 8000 tells a client its address."""

import http.server
import socket
import sys
import threading

NAME = b"\x07outside\x04test\x00"


class ClientAddress(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"{self.client_address[0]}\n".encode())


def serve_dns(server, address):
    while True:
        query, client = server.recvfrom(512)
        question = query[12:query.index(b"\0", 12) + 5]
        is_known = question.lower().startswith(NAME)
        has_answer = is_known and question.endswith(b"\0\1\0\1")
        header = query[:2] + bytes([0x81, 0x80 if is_known else 0x83, 0, 1, 0, has_answer, 0, 0, 0, 0])
        record = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton(address) if has_answer else b""
        server.sendto(header + question + record, client)


def main():
    address = sys.argv[1]
    dns = socket.socket(type=socket.SOCK_DGRAM)
    dns.bind((address, 53))
    threading.Thread(target=serve_dns, args=(dns, address), daemon=True).start()
    web = http.server.HTTPServer((address, 8000), ClientAddress)
    print("serving", flush=True)
    web.serve_forever()


if __name__ == "__main__":
    main()
