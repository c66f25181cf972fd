#!/usr/bin/env bash
# Builds one client's program with its pinned libraries, and runs clients.test with it. Exits with 77 without its toolchain.
#
#   run.sh go|python|fabric8|java|rust TRIREME BUILD_DIR
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
output=$3/clients/$1
mkdir -p "$output"
cd "$here/$1"

needs() {
  "$@" >/dev/null 2>&1 && return
  echo "skipped: needs $*"
  exit 77
}

case $1 in
  go)
    needs go version
    go build -mod=readonly -o "$output/client" .
    CLIENT=$output/client
    ;;
  python)
    needs python3 -m pip --version
    python3 -m pip install --quiet --root-user-action=ignore --no-warn-conflicts --upgrade --target "$output" --requirement requirements.txt
    CLIENT="env PYTHONPATH=$output $(python3 -c 'import sys; print(sys.executable)') $PWD/client.py"
    ;;
  fabric8 | java)
    needs mvn --version
    needs javac --release 25 --version
    rm -rf "$output/jars"
    mvn --quiet --batch-mode org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies "-DoutputDirectory=$output/jars"
    javac --release 25 -cp "$output/jars/*" -d "$output" Client.java
    CLIENT="java -XX:TieredStopAtLevel=1 -cp $output:$output/jars/* Client"
    ;;
  rust)
    needs cargo --version
    cargo build --quiet --locked --target-dir "$output"
    CLIENT=$output/debug/client
    ;;
esac
export CLIENT
exec "$here/../scripts/with_nodes.py" --trireme "$2" --images "$3/images" "$here/../scripts/run_script.py" "$here/clients.test"
