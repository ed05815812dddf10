// Package browser tests VegaDB's pages in a real browser. It is a module of its own, so that nobody
// needs a browser, or the packages that drive one, for `go test ./...` of the product:
//
//	make test-browser
//
// A test opens pages with [Open]. Whatever the page writes to the browser's console as an error fails the test.
package browser
