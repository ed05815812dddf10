#!/usr/bin/env bash
# Builds the release artifacts defined in packaging/goreleaser.yaml into dist/release, without
# publishing them.
#
#	scripts/release.sh               builds a release; the commit must be tagged with its version
#	scripts/release.sh --snapshot    builds a trial release from the current commit
#
# To build only some platforms, set TARGETS, for example to linux_amd64,darwin_arm64. GORELEASER is
# the path of the GoReleaser binary. If it is unset, micromamba installs the tested version into
# dist/goreleaser.
set -euo pipefail
cd "$(dirname "$0")/.."
fail() { echo "release: $*" >&2 && exit 1; }

RELEASE=$(sed -n 's/^const Release = "\(.*\)"$/\1/p' internal/base/version/version.go)
[ -n "$RELEASE" ] || fail "internal/base/version/version.go does not define the Release constant"
# Pass the commit explicitly, because GoReleaser does not read it if the repository has no remote.
COMMIT=$(git rev-parse HEAD)
SOURCE_DATE_EPOCH=$(git show --no-patch --format=%ct)
DATE=$(TZ=UTC git show --no-patch --format=%cd --date=iso-strict-local)
export RELEASE COMMIT SOURCE_DATE_EPOCH DATE
heading="## [$RELEASE]"
[[ $RELEASE != *-dev* ]] || heading="## Unreleased"
case "$*" in
--snapshot) ;;
"")
	[[ $RELEASE != *-dev* ]] || fail "the version is $RELEASE: set Release in internal/base/version, or use --snapshot"
	# GoReleaser fails if there are uncommitted changes or the commit does not have this tag.
	export GORELEASER_CURRENT_TAG=v$RELEASE
	;;
*) fail "the only option is --snapshot" ;;
esac
notes=$(awk -v title="$heading" '/^## / { inside = index($0, title) == 1; next } inside' CHANGELOG.md)
[ -n "$notes" ] || fail "CHANGELOG.md has no section with the heading $heading"

if [ -z "${GORELEASER:-}" ]; then
	GORELEASER=$PWD/dist/goreleaser/bin/goreleaser
	[ -x "$GORELEASER" ] || micromamba create -y -q -p "$PWD/dist/goreleaser" -c conda-forge goreleaser=2.11.2
fi
mkdir -p dist/chart
sed -e '/^#/d' -e "s/^version: .*/version: $RELEASE/" -e "s/^appVersion: .*/appVersion: $RELEASE/" \
	packaging/helm/vegadb/Chart.yaml >dist/chart/Chart.yaml
# Binaries are added to an archive in the order in which their builds finish. Build them one at a
# time, so that the archives are reproducible.
sed "${TARGETS:+s/targets: .*/targets: [$TARGETS]/}" packaging/goreleaser.yaml |
	"$GORELEASER" release --config - --clean --parallelism 1 --skip publish "$@"
echo "${notes#$'\n'}" >dist/release/notes.md
