// Package release tests what scripts/release.sh builds: `make test-release`, on Debian. It replaces
// the contents of dist/release.
package release
