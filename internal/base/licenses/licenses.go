// Package licenses holds the licence of VegaDB and the licences and notices of all libraries that
// vega-server, vega-client and vega-router are built from. Most of those licences ask that their
// text comes with each binary.
//
// LICENSES.txt is written by `go run ./scripts/licenses`, whose test fails when a library in
// go.mod has changed and the file has not.
package licenses

import _ "embed"

//go:embed LICENSES.txt
var text string

// Text returns all texts, each under the names and versions of its libraries.
func Text() string { return text }
