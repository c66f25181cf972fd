"""The clients that need no API: requests, names, the database's writer and the reader of logs."""

import contextlib
import http.client
import os
import pathlib
import re
import socket
import struct
from typing import BinaryIO

from ..machines import Machine
from .places import Container, connect, socket_beside
from .record import REQUEST_TIMEOUT, Cost, Record
from .workloads import BALANCER_PORT, REDIS_PORT, WEB_PORT

TOTAL_RETRANSMISSIONS = struct.Struct("100xI")  # of struct tcp_info


def request(pid: int | str, address: str, host: str, expected: Container, port: int = WEB_PORT) -> None:
    with contextlib.closing(http.client.HTTPConnection(host)) as call:
        call.sock = connect(pid, (address, port))
        # TCP would hide a short gap in the rules.
        if TOTAL_RETRANSMISSIONS.unpack(call.sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, TOTAL_RETRANSMISSIONS.size))[0]:
            raise ConnectionError("the first packet was lost")
        call.request("GET", "/")
        answer = call.getresponse()
        if (body := answer.read().decode()) != f"{expected.name}-0\n":
            raise ConnectionError(f"the answer is {answer.status} {body[:80]}")


def request_announced(client: Machine, address: str, expected: Container) -> None:
    """As a client that has no ARP entry yet."""
    client.run("ip", "neigh", "flush", "to", address)
    request(client.pid, address, expected.name, expected, BALANCER_PORT)


def resolve(caller: Container, service: str) -> str:
    """One query without a retry, to the pod's first name server."""
    settings = dict(re.findall(r"^(\w+) (\S+)", caller.path("/etc/resolv.conf").read_text(), re.M)[::-1])
    name = b"".join(bytes([len(label)]) + label.encode() for label in f"{service}.{settings['search']}.".split("."))
    with socket_beside(caller.pid, socket.SOCK_DGRAM) as resolver:
        resolver.settimeout(REQUEST_TIMEOUT)
        resolver.connect((settings["nameserver"], 53))
        resolver.send(struct.pack(">6H", 1, 0x100, 1, 0, 0, 0) + name + struct.pack(">2H", 1, 1))
        answer = resolver.recv(512)
    if struct.unpack_from(">3H", answer, 6) != (1, 0, 0):
        raise ConnectionError(f"DNS has no address of {service}: code {answer[3] & 15}")
    return socket.inet_ntoa(answer[-4:])


def reaches(caller: Container, address: str, port: int) -> bool:
    try:
        connect(caller.pid, (address, port), timeout=0.05).close()
    except TimeoutError:
        return False
    return True


class Database:
    """Appends numbers to a list in Redis over one long connection."""

    def __init__(self, record: Record, caller: Container, server: Container, address: str) -> None:
        self.record, self.caller, self.server, self.address = record, caller, server, (address, REDIS_PORT)
        self.acknowledged: set[int] = set()
        self._number = 0
        self._connection: socket.socket | None = None
        self._modes: dict[str, str] = {}

    def write(self) -> None:
        self._number += 1
        connection, self._connection = self._connection or connect(self.caller.pid, self.address), None
        with contextlib.ExitStack() as cleanup:
            cleanup.enter_context(connection).sendall(f"RPUSH rows {self._number}\r\n".encode())
            if not (answer := connection.recv(200)).startswith(b":"):
                raise ConnectionError(f"Redis answered {answer!r}")
            cleanup.pop_all()
        self._connection = connection
        self.acknowledged.add(self._number)

    def verify(self) -> None:
        acknowledged = self.acknowledged.copy()
        with connect(self.caller.pid, self.address) as connection, connection.makefile("rb") as answer:
            connection.sendall(b"LRANGE rows 0 -1\r\nQUIT\r\n")
            lost = acknowledged - {int(line) for line in answer if line.strip().isdigit()}
        if lost:
            self.record.note("lost rows", sorted(lost)[:10])
            self.acknowledged -= lost
        root = self.server.path("/data")
        files = {str(file.relative_to(root)): file.stat() for file in [root, *root.rglob("*")]}
        before, self._modes = self._modes, {name: f"{each.st_mode:o} {each.st_uid}:{each.st_gid}" for name, each in files.items()}
        for name, mode in before.items():
            if self._modes.get(name) != mode:
                self.record.note("file of the volume", f"{name}: {mode} became {self._modes.get(name)}")


class LogReader:
    """Follows a pod's numbered lines in the node's files through their rotations, as a log collector does."""

    def __init__(self, record: Record, folders: list[pathlib.Path], pattern: str) -> None:
        self.record, self.folders, self.pattern = record, folders, pattern
        self.lines = 0
        self._last = 0
        self._file: BinaryIO | None = None
        self._rest = b""

    def read(self) -> None:
        files = [file for folder in self.folders for file in folder.glob(self.pattern)]
        with contextlib.suppress(FileNotFoundError):  # A rotation has just renamed it.
            # During a rotation the current file has no matching name, and the newest would be an earlier container's.
            since = os.fstat(self._file.fileno()).st_mtime if self._file else 0
            newest = max((file for file in files if file.stat().st_mtime >= since), key=os.path.getmtime, default=None)
            # The runtime has finished the old file once the new one has a line.
            moved_on = newest and newest.stat().st_size and not (self._file and os.path.samestat(newest.stat(), os.fstat(self._file.fileno())))
            if self._file:
                self._count(self._file.read())
            if newest and moved_on:
                earlier, self._file = self._file, newest.open("rb")
                if earlier:
                    earlier.close()

    def _count(self, data: bytes) -> None:
        *lines, self._rest = (self._rest + data).split(b"\n")
        for line in lines:
            if not (found := re.match(rb"\S+ stdout F (\d+) ", line)):
                continue
            number = int(found[1])
            if number != self._last + 1:
                self.record.note("log lines", f"{self.pattern}: {number} follows {self._last}", *[Cost.POD_RESTART] * (number == 1))
            self._last = number
            self.lines += 1
