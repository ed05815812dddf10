// Package browser tests VegaDB's web pages in a real browser. It is a separate module, so that `go
// test ./...` in the main module requires neither a browser nor the packages that drive one. Run it
// with:
//
//	make test-browser
//
// A test opens a page with [Open]. Any error that the page logs to the browser console fails the
// test.
package browser
