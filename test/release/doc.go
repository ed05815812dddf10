// Package release tests what scripts/release.sh builds: `make test-packaging`, on Debian. It replaces
// the contents of dist/release.
package release
