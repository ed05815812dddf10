// Package release tests the artifacts that scripts/release.sh builds. Run it on Debian with "make
// test-packaging". The tests overwrite the contents of dist/release.
package release
