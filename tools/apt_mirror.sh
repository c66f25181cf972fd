# Sourced by scripts that download from Debian what this machine's apt has no source line for. They use the machine's own mirror,
# with apt's signature checks, through a private configuration below $work that leaves the machine's sources and state alone.
# shellcheck shell=sh disable=SC2154  # $work is the caller's
keyring=/usr/share/keyrings/debian-archive-keyring.gpg

# The mirror of the machine's own Debian archive: not its security, updates or third-party repositories.
find_mirror() {
  # shellcheck disable=SC2016  # apt's own placeholders
  apt-get indextargets --format '$(REPO_URI) $(ORIGIN) $(LABEL) $(COMPONENT)' |
    awk '$2 == "Debian" && $3 == "Debian" && $4 == "main" { print $1; found = 1; exit }
         $NF == "main" && !other { other = $1 }
         END { if (!found) print other }'
}

private_apt() {
  apt-get -q -o Dir::Etc::SourceList=/dev/null -o Dir::Etc::SourceParts="$work/sources.d" \
    -o Dir::Etc::Preferences=/dev/null -o Dir::Etc::PreferencesParts=/dev/null \
    -o Dir::State::Lists="$work/lists" -o Dir::State::status="$work/status" -o Dir::Cache="$work/cache" \
    -o APT::Sandbox::User=root -o APT::Default-Release= -o Acquire::Languages=none -o Acquire::Retries=2 "$@"
}

use_suite() { # use_suite deb|deb-src MIRROR SUITE [COMPONENT [KEYRINGS]] : makes it the only source, and fetches its lists
  mkdir -p "$work/sources.d" "$work/lists/partial" "$work/cache/archives/partial"
  : >"$work/status"
  echo "$1 [signed-by=${5:-$keyring}] $2 $3 ${4:-main}" >"$work/sources.d/suite.list"
  private_apt update
}

# The same for the source packages of the archive that an installed package is from. On Ubuntu that may be "universe".
use_sources_of() { # use_sources_of PACKAGE
  origin=$(apt-cache madison "$1" | awk -v version="$(dpkg-query -W -f='${Version}' "$1")" '$3 == version && !found++ { sub("/", " ", $6); print $5, $6 }')
  [ -n "$origin" ] || { echo "apt does not offer the installed version of $1; run apt-get update, and upgrade it" >&2; return 1; }
  # shellcheck disable=SC2086  # mirror, suite and component
  use_suite deb-src $origin "$(find /usr/share/keyrings -name debian-archive-keyring.gpg -o -name ubuntu-archive-keyring.gpg | paste -sd,)"
}
