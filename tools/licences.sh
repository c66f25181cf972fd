#!/usr/bin/env bash
# Writes the licences of everything in the portable program into FOLDER, with a list in FOLDER/README.
#
#   licences.sh COMPILER BUILD-FOLDER FOLDER
set -euo pipefail
build=$2
folder=$3
mkdir -p "$folder"
"$(dirname "$0")/libraries.py" licences "$1" "$folder"
sources=$(cd "$folder" && printf '%s\n' * | sed 's/_/ /; s/%/:/; s/^/  /')
# The copyright files refer to these by their paths on a Debian system.
mkdir "$folder/common-licenses"
grep -ohE '/usr/share/common-licenses/[A-Za-z]+(-[0-9](\.[0-9])?)?' "$folder"/*_* | sort -u | while read -r text; do
  [ ! -f "$text" ] || cp "$text" "$folder/common-licenses/"
done
cp "$build/src/console/bundle.licences" "$folder/console"
cat >"$folder/README" <<TEXT
Trireme's own source is under the Apache License 2.0, and so are the API's types and descriptions, which come from
Kubernetes (Copyright The Kubernetes Authors). The program contains code of these source packages:

$sources

Each has its copyright file here. "apt-get source NAME=VERSION" fetches its source from Debian.
A "gcc" without a number in its name is not Debian's; its source is at https://gcc.gnu.org.
The file "console" has the licences of the web console's libraries.
TEXT
