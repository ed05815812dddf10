#!/usr/bin/env bash
# Runs a Windows program under Wine 10, for example: wine.sh server.exe --in-memory
#
# Go programs do not start under Wine 8, which Debian 12 has. On first use, this script therefore
# unpacks Wine and its libraries from Debian 13 into ~/.cache/vegadb-wine. They replace the system's
# files only in the program's own mount namespace. The script requires Debian and root.
#
# `wine.sh --server ARGS` controls Wine's background server, as wineserver does.
set -euo pipefail
cache=$HOME/.cache/vegadb-wine

unpack() (
	mkdir -p "$cache/download/lists/partial"
	cd "$cache/download"
	# shellcheck disable=SC2016 # apt expands the variable
	mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
	echo "deb $mirror trixie main" >sources.list
	apt=(apt-get -qq -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts=-
		-o Dir::State::Lists="$PWD/lists" -o Dir::State::status=/dev/null -o Dir::Cache="$PWD")
	"${apt[@]}" update
	"${apt[@]}" download wine64 libwine libz-mingw-w64 libc6 libgcc-s1 libunwind8 liblzma5
	for package in ./*.deb; do
		dpkg-deb --extract "$package" root
	done
	mv root/usr "$cache/usr"
	rm -r "$cache/download"
)

[ -d "$cache/usr" ] || unpack >&2
program=(/usr/lib/wine/wine64 "$@")
[ "$1" != --server ] || program=(/usr/lib/wine/wineserver64 "${@:2}")
export WINEPREFIX=$cache/prefix WINEDEBUG=-all
# shellcheck disable=SC2016 # the inner shell expands the arguments
exec unshare --mount sh -ec 'mount -t overlay -o "lowerdir=$0:/usr" wine /usr; exec "$@"' "$cache/usr" "${program[@]}"
