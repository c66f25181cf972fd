"""Kubernetes' binary encoding, read without knowing the types: enough to see where two servers write an object differently."""

import re
import time

MAGIC = b"k8s\0"
CONTENT_TYPE = "application/vnd.kubernetes.protobuf"
CHOSEN_PORTS = range(24000, 32768)  # where each cluster has ports of its own: its server's and node ports
UID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
# Fields of ObjectMeta and ListMeta that are of one run only.
RESOURCE_VERSION, MANAGED_FIELDS, UID_FIELD = "6", "17", "5"
LIST_VERSION = "2"


def varint(data, at):
    value = shift = 0
    while True:
        byte = data[at]
        at += 1
        value |= (byte & 127) << shift
        shift += 7
        if byte < 128:
            return value, at


def message(data):
    """The values of each field by its number; raises ValueError or IndexError where the bytes are no message."""
    fields = {}
    at = 0
    while at < len(data):
        tag, at = varint(data, at)
        kind = tag & 7
        if kind == 0:
            value, at = varint(data, at)
            value = "<time>" if abs(value - time.time()) < 86400 else "<port>" if value in CHOSEN_PORTS else value
        elif kind == 2:
            size, at = varint(data, at)
            if at + size > len(data):
                raise ValueError("too short")
            value, at = content(data[at:at + size]), at + size
        elif kind in (1, 5):
            size = 8 if kind == 1 else 4
            if at + size > len(data):
                raise ValueError("too short")
            value, at = data[at:at + size].hex(), at + size
        else:
            raise ValueError("no such type")
        if tag >> 3 == 0:
            raise ValueError("no such field")
        fields.setdefault(str(tag >> 3), []).append(value)
    if UID.fullmatch(str(fields.get(UID_FIELD, [""])[0])):
        fields[UID_FIELD] = ["<uid>"]
        fields.pop(MANAGED_FIELDS, None)
        if fields.get(RESOURCE_VERSION, [""]) != [""]:
            fields[RESOURCE_VERSION] = ["<revision>"]
    return fields


def content(data):
    """Text, a message within the message, or other bytes."""
    if all(byte >= 32 for byte in data):
        return data.decode("utf-8", "replace")
    try:
        return message(data)
    except (ValueError, IndexError):
        return data.decode("latin-1")


def decode(data):
    """An object in its envelope, as the API server sends it."""
    found = message(data[len(MAGIC):])
    sent = found.get("2", [""])[0]
    metadata = sent.get("1", [""])[0] if isinstance(sent, dict) else ""
    if isinstance(metadata, dict):
        metadata.pop(MANAGED_FIELDS, None)
        if str(metadata.get(LIST_VERSION, [""])[0]).isdigit():
            metadata[LIST_VERSION] = ["<revision>"]
    return {"protobuf": found}
