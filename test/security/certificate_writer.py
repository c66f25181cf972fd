"""Writes X.509 certificates byte by byte, because libraries refuse to make malformed ones. The program openssl signs them."""

import dataclasses
import ipaddress
import ssl
import subprocess


def der(tag, *parts):
    body = b"".join(part.encode() if isinstance(part, str) else part for part in parts)
    size = len(body).to_bytes(1 if len(body) < 256 else 2, "big")
    return bytes([tag] if len(body) < 128 else [tag, 0x80 + len(size)]) + size + body


def sequence(*parts):
    return der(0x30, *parts)


def integer(value):
    return der(2, value.to_bytes(1, "big", signed=True))


def oid(text):
    first, second, *rest = map(int, text.split("."))
    return der(6, *(bytes([0x80 | arc >> shift & 0x7f for shift in (21, 14, 7) if arc >> shift] + [arc & 0x7f])
                    for arc in (40 * first + second, *rest)))


TRUE, NULL = der(1, b"\xff"), der(5)
UTF8, PRINTABLE = 0x0c, 0x13


def extension(identifier, value, critical=False):
    return sequence(oid(identifier), TRUE if critical else b"", der(4, value))


def distinguished(common_name, unit, string_type=UTF8):
    attributes = {"2.5.4.11": unit, "2.5.4.3": common_name}
    return sequence(*(der(0x31, sequence(oid(kind), der(string_type, text))) for kind, text in attributes.items()))


def general_name(text):
    """`text` is DNS:NAME, email:MAILBOX, URI:URI, IP:ADDRESS, IP:ADDRESS/MASK or dir:COMMON_NAME."""
    kind, value = text.split(":", 1)
    if kind == "IP":
        return der(0x87, *(ipaddress.ip_address(part).packed for part in value.split("/")))
    if kind == "dir":
        return der(0xa4, distinguished(value, "elsewhere"))
    return der({"email": 0x81, "DNS": 0x82, "URI": 0x86}[kind], value)


def pss(salt):
    sha256 = sequence(oid("2.16.840.1.101.3.4.2.1"), NULL)
    parameters = sequence(der(0xa0, sha256), der(0xa1, sequence(oid("1.2.840.113549.1.1.8"), sha256)), der(0xa2, integer(salt)))
    return oid("1.2.840.113549.1.1.10") + parameters, f"-digest sha256 -pkeyopt rsa_padding_mode:pss -pkeyopt rsa_pss_saltlen:{salt}"


# The identifier of each signature algorithm, and the options of `openssl pkeyutl` for it.
ALGORITHMS = {
    "ecdsa-sha1": (oid("1.2.840.10045.4.1"), "-digest sha1"),
    "ecdsa-sha224": (oid("1.2.840.10045.4.3.1"), "-digest sha224"),
    "ecdsa-sha256": (oid("1.2.840.10045.4.3.2"), "-digest sha256"),
    "ecdsa-sha512": (oid("1.2.840.10045.4.3.4"), "-digest sha512"),
    "rsa-md5": (oid("1.2.840.113549.1.1.4") + NULL, "-digest md5"),
    "rsa-sha256": (oid("1.2.840.113549.1.1.11") + NULL, "-digest sha256"),
    "pss-32": pss(32),
    "pss-16": pss(16),
    "ed25519": (oid("1.3.101.112"), ""),
    "ed448": (oid("1.3.101.113"), ""),
}


@dataclasses.dataclass(frozen=True)
class Certificate:
    name: str
    key: str  # A kind such as P-256, rsa2048 or ed25519. A word after it tells keys of one kind apart.
    issuer: "Certificate | None" = None  # None: self-signed.
    extensions: tuple = ()
    version: int = 3
    serial: int = 1
    years: tuple = (2001, 2200)
    algorithm: str = ""  # Empty: the usual one for the issuer's key.
    string_type: int = UTF8


class Writer:
    def __init__(self, folder):
        self.folder = folder
        self.public_keys = {}

    def _openssl(self, options, *words):
        return subprocess.run(["openssl", *options.split(), *words], cwd=self.folder, check=True, capture_output=True).stdout

    def key_file(self, key):
        file, kind = self.folder / f"{key}.key", key.split()[0]
        if key not in self.public_keys:
            algorithm = f"RSA -pkeyopt bits:{kind[3:]}" if kind[:3] == "rsa" else kind if kind[:2] == "ed" else f"EC -pkeyopt group:{kind}"
            self._openssl(f"genpkey -algorithm {algorithm} -out", file)
            self.public_keys[key] = self._openssl("pkey -pubout -outform DER -in", file)
        return file

    def pem(self, certificate, unit):
        """`unit` goes into subject and issuer, so that unrelated chains can share a bundle."""
        issuer = certificate.issuer or certificate
        usual = "rsa-sha256" if issuer.key[:3] == "rsa" else issuer.key.split()[0] if issuer.key[:2] == "ed" else "ecdsa-sha256"
        algorithm, options = ALGORITHMS[certificate.algorithm or usual]
        self.key_file(certificate.key)
        body = sequence(
            der(0xa0, integer(certificate.version - 1)) if certificate.version > 1 else b"", integer(certificate.serial),
            sequence(algorithm), distinguished(issuer.name, unit, issuer.string_type),
            sequence(*(der(0x18, f"{year}0101000000Z") for year in certificate.years)),
            distinguished(certificate.name, unit, certificate.string_type), self.public_keys[certificate.key],
            der(0xa3, sequence(*certificate.extensions)) if certificate.version > 2 and any(certificate.extensions) else b"")
        (self.folder / "body").write_bytes(body)
        signature = self._openssl(f"pkeyutl -sign -rawin -in body {options} -inkey", self.key_file(issuer.key))
        return ssl.DER_cert_to_PEM_cert(sequence(body, sequence(algorithm), der(3, b"\0", signature)))
