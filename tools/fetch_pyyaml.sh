#!/usr/bin/env bash
# Provides PyYAML for a python3 that is not Debian's, and so does not see python3-yaml. The harness looks for it in
# build/python (test/harness/__init__.py). Without pip, the tests that need it are skipped.
set -euo pipefail
cd "$(dirname "$0")/.."
version=6.0.5

if PYTHONPATH="test" python3 -c 'import harness; from yaml import CSafeLoader' 2>/dev/null; then exit; fi
folder=build/python/$(python3 -c 'import sys; print(sys.implementation.cache_tag)')
python3 -m pip install --quiet --root-user-action=ignore --only-binary :all: --upgrade --target "$folder" "PyYAML==$version"
