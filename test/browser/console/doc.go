// Package console tests the web console for operators (internal/server/console) in a real browser
// against real nodes. Run it with:
//
//	make test-browser
package console
