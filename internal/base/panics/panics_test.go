package panics

import (
	"errors"
	"strings"
	"testing"
)

func catch(f func()) (err error) {
	defer Catch(func(cause error) { err = cause })
	f()
	return nil
}

func TestCatch_ReportsTheStackButNoData(t *testing.T) {
	text := catch(func() { panic(errors.New("secret")) }).Error()
	if strings.Contains(text, "secret") || !strings.Contains(text, "panics_test.go") {
		t.Errorf("Catch reported %q, want the stack without the value", text)
	}
}

func TestCatch_DoesNotAllocateWithoutAPanic(t *testing.T) {
	if got := testing.AllocsPerRun(100, func() { _ = catch(func() {}) }); got != 0 {
		t.Errorf("Catch allocated %v times, want 0", got)
	}
}
