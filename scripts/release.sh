#!/usr/bin/env bash
# Builds what packaging/goreleaser.yaml describes, into dist/release. It publishes nothing.
#
#	scripts/release.sh               the release: the commit needs the tag of its version
#	scripts/release.sh --snapshot    what a release of this commit would be
#
# TARGETS=linux_amd64,darwin_arm64 builds for these systems only. GORELEASER is the program to run;
# without it, micromamba installs the version that we test with in dist/goreleaser.
set -euo pipefail
cd "$(dirname "$0")/.."
fail() { echo "release: $*" >&2 && exit 1; }

RELEASE=$(sed -n 's/^const Release = "\(.*\)"$/\1/p' internal/base/version/version.go)
[ -n "$RELEASE" ] || fail "internal/base/version/version.go has no constant Release"
# GoReleaser does not read the commit of a repository that has no remote.
COMMIT=$(git rev-parse HEAD)
SOURCE_DATE_EPOCH=$(git show --no-patch --format=%ct)
DATE=$(TZ=UTC git show --no-patch --format=%cd --date=iso-strict-local)
export RELEASE COMMIT SOURCE_DATE_EPOCH DATE
part=$RELEASE
[[ $RELEASE != *-dev* ]] || part=Unreleased
case "$*" in
--snapshot) ;;
"")
	[[ $RELEASE != *-dev* ]] || fail "the version is $RELEASE: set Release in internal/base/version, or use --snapshot"
	# GoReleaser refuses changed files, and a commit that does not have this tag.
	export GORELEASER_CURRENT_TAG=v$RELEASE
	;;
*) fail "the only option is --snapshot" ;;
esac
notes=$(awk -v title="## [$part]" '/^## / { inside = index($0, title) == 1; next } inside' CHANGELOG.md)
[ -n "$notes" ] || fail "CHANGELOG.md has no part [$part]"

if [ -z "${GORELEASER:-}" ]; then
	GORELEASER=$PWD/dist/goreleaser/bin/goreleaser
	[ -x "$GORELEASER" ] || micromamba create -y -q -p "$PWD/dist/goreleaser" -c conda-forge goreleaser=2.11.2
fi
mkdir -p dist/chart
sed -e '/^#/d' -e "s/^version: .*/version: $RELEASE/" -e "s/^appVersion: .*/appVersion: $RELEASE/" \
	packaging/helm/vegadb/Chart.yaml >dist/chart/Chart.yaml
# An archive has the programs in the order in which their builds end, so build one at a time.
sed "${TARGETS:+s/targets: .*/targets: [$TARGETS]/}" packaging/goreleaser.yaml |
	"$GORELEASER" release --config - --clean --parallelism 1 --skip publish "$@"
echo "${notes#$'\n'}" >dist/release/notes.md
