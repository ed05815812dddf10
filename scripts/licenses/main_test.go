//go:build integration || long

package main

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/licenses"
	"github.com/prakashpandey/vegadb/internal/testkit/sources"
)

// The test fails if a dependency was changed without regenerating the license text that the
// binaries embed.
func TestLicenses_EmbeddedTextIsUpToDate(t *testing.T) {
	// collect runs go list in a subprocess, which the test cache cannot see. Track makes the cached
	// result depend on the binaries' source, so that the test runs again when an import changes.
	if err := sources.Track("../..", "./cmd/..."); err != nil {
		t.Fatal(err)
	}
	want, err := collect("../..")
	if err != nil {
		t.Fatal(err)
	}
	if licenses.Text() != want {
		t.Errorf("%s is out of date; regenerate it with go run ./scripts/licenses", target)
	}
}
