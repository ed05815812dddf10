// Command release builds everything that a version of VegaDB is published as, into dist/release:
//
//	go run ./scripts/release --snapshot    what a release of this commit would be
//	go run ./scripts/release               the release itself: the commit needs the tag of its version
//
// That is, for each system and processor, an archive with the three programs; deb and rpm packages
// for Linux; a list of the libraries in each program (SBOM, CycloneDX); the version's part of the
// changelog as its notes; and SHA256SUMS. The same commit and Go version give the same archives,
// byte by byte.
package main
