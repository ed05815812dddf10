//go:build integration || long

package clientcmd

import (
	"context"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

func TestLoad_InterruptedLoadExplainsHowToResume(t *testing.T) {
	var out strings.Builder
	a := &app{session: &session{Env: &Env{Err: &out}}}
	if code := a.report(&loader.PartialError{Err: context.Canceled, Advice: "go on"}); code != exitInterrupted || out.String() != "interrupted; go on\n" {
		t.Errorf("report() = %d and printed %q, want exit code 130 and the advice", code, out.String())
	}
}
