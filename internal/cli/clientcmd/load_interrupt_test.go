//go:build integration || long

package clientcmd

import (
	"context"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// When Ctrl-C cancels "vega-client load" after some records have been stored, the loader returns a
// PartialError whose Advice explains how to resume. app.report, which turns an error into a message
// and an exit code, must print that advice rather than only "interrupted". The exit code must still
// be 130, the shell's convention for SIGINT.
func TestLoad_InterruptedLoadExplainsHowToResume(t *testing.T) {
	var out strings.Builder
	a := &app{session: &session{Env: &Env{Err: &out}}}
	if code := a.report(&loader.PartialError{Err: context.Canceled, Advice: "go on"}); code != exitInterrupted || out.String() != "interrupted; go on\n" {
		t.Errorf("report() = %d and printed %q, want exit code 130 and the advice", code, out.String())
	}
}
