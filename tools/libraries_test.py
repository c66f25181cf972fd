#!/usr/bin/env python3
"""A release must fail on a library or a licence that was not reviewed."""

import pathlib
import shutil
import tempfile
import unittest
from typing import Any

import libraries


def under(licence: str) -> list[dict[str, Any]]:
    return [{"name": "x", "licenses": [{"expression": licence}]}]


class Licences(unittest.TestCase):
    def test_each_part_of_an_expression_must_be_listed(self) -> None:
        self.assertEqual(libraries.refused_licences(under("MIT AND ISC")), [])
        for licence in ("GPL-2.0-or-later", "MIT AND LGPL-2.1-only", "GPL-3.0-or-later", "unknown"):
            self.assertEqual(len(libraries.refused_licences(under(licence))), 1, licence)

    def test_the_table_has_only_listed_licences(self) -> None:
        for library in libraries.LIBRARIES.values():
            self.assertEqual(libraries.refused_licences(under(library.licence)), [])

    def test_only_bundled_packages_are_components(self) -> None:
        lock = {"packages": {"": {}, "node_modules/@a/b": {"version": "1.0.0"}, "node_modules/tool": {"version": "2.0.0", "license": "MIT"}}}
        components = libraries.console_components("@a/b 1.0.0\n\nits text\n", lock)
        self.assertEqual([each["purl"] for each in components], ["pkg:npm/%40a/b@1.0.0"])
        self.assertEqual(len(libraries.refused_licences(components)), 1)

    @unittest.skipUnless(shutil.which("dpkg-query"), "needs dpkg")
    def test_an_archive_outside_the_table_is_named(self) -> None:
        zlib, gtest = (libraries.output_of("g++", f"-print-file-name={name}").strip() for name in ("libz.a", "libgtest.a"))
        problems = libraries.undeclared(f" {zlib}(crc32.o)\n {gtest}(gtest-all.cc.o)\n", libraries.installed("g++").values())
        self.assertEqual(len(problems), 1)
        self.assertIn("libgtest.a", problems[0])

    @unittest.skipUnless(shutil.which("dpkg-query"), "needs dpkg")
    def test_the_runtime_of_a_compiler_that_is_not_debians_is_a_component(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            compiler = pathlib.Path(folder, "g++")
            compiler.write_text(f'#!/bin/sh\nif [ "$1" = -dumpfullversion ]; then echo 16.2.0; else echo {folder}/libstdc++.a; fi\n')
            compiler.chmod(0o755)
            source = libraries.installed(str(compiler))["libstdc++"]
        self.assertEqual(libraries.library_component("libstdc++", source, "debian-12")["purl"], "pkg:generic/gcc@16.2.0")


if __name__ == "__main__":
    unittest.main()
