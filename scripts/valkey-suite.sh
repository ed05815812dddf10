#!/usr/bin/env bash
# Installs the prerequisites for `make test-valkey` into DIR: the Valkey 9 test suite, from Debian's
# source package, and a valkey-server binary to compare against.
#
#	scripts/valkey-suite.sh DIR
set -euo pipefail
dir=$(mkdir -p "$1" && cd "$1" && pwd)
cd "$dir"
if [ ! -d source ]; then
  mkdir -p apt/lists/partial
  # shellcheck disable=SC2016 # apt-get expands $(REPO_URI), not the shell.
  mirror=$(apt-get indextargets --format '$(REPO_URI)' | awk '/[/]debian[/]$/ && !n++') # this machine's Debian mirror
  echo "deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror forky main" >apt/sources.list
  options=(-qq -o Dir::Etc::sourcelist="$dir/apt/sources.list" -o Dir::Etc::sourceparts=- -o Dir::State::lists="$dir/apt/lists" -o Dir::Cache="$dir/apt")
  apt-get "${options[@]}" update
  apt-get "${options[@]}" source --download-only --tar-only valkey
  mkdir -p unpacked && tar -xf valkey_*.orig.tar.* --strip-components=1 -C unpacked
  mv unpacked source
fi
grep -q 'VALKEY_VERSION "9[.]' source/src/version.h || { echo "$dir/source is not Valkey 9: remove $dir and try again" >&2; exit 1; }
[ -x server/bin/valkey-server ] || micromamba create -y -q -p "$dir/server" -c conda-forge valkey-server=9.1
