package mutant

import (
	"bytes"
	"os"
	"testing"
)

// A mutant is a deliberate bug, such as EarlyAck, that the simulator enables with Switch and that
// production code checks for with On. Mutants are compiled in only with the mutants build tag, as
// reported by Enabled. These tests run both with and without the tag.

// guarded represents production code that runs only when a mutant is enabled.
//
//go:noinline
func guarded(n int) int { return n * n }

// product calls guarded only if the EarlyAck mutant is enabled.
//
//go:noinline
func product(n int) int {
	if On(EarlyAck) {
		return guarded(n)
	}
	return n
}

// The linker discards functions that are never called. The test can therefore tell whether the
// compiler removed the call to guarded by searching its own binary for that symbol.
func TestMutant_GuardedCodeIsLinkedOnlyWithTheBuildTag(t *testing.T) {
	if got := product(3); got != 3 {
		t.Fatalf("product(3) = %d, want 3: no mutant should be on", got)
	}
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	// The name is built at run time, because a string constant would itself be in the binary.
	symbol := func(name string) []byte { return append([]byte("internal/base/mutant."), name...) }
	if !bytes.Contains(program, symbol("product")) {
		t.Fatal("the test binary does not contain the name of product, so the search for guarded proves nothing")
	}
	if linked := bytes.Contains(program, symbol("guarded")); linked != Enabled {
		t.Errorf("guarded is linked: %v, want %v (the value of Enabled)", linked, Enabled)
	}
}

func TestSwitch_TurnsOneBugOn(t *testing.T) {
	if !Enabled {
		defer func() {
			if recover() == nil {
				t.Error("Switch(EarlyAck) did not panic in a build without mutants")
			}
		}()
		Switch(None)
		Switch(EarlyAck)
		return
	}
	Switch(EarlyAck)
	if !On(EarlyAck) || On(SkippedFsync) {
		t.Errorf("after Switch(EarlyAck): On(EarlyAck) = %v, On(SkippedFsync) = %v, want true, false",
			On(EarlyAck), On(SkippedFsync))
	}
	Switch(None)
	if On(EarlyAck) {
		t.Error("EarlyAck is still on after Switch(None)")
	}
}

func TestMutant_NamesAreUnique(t *testing.T) {
	for _, b := range All() {
		if got, ok := Named(b.String()); !ok || got != b || b.String() == "" {
			t.Errorf("Named(%q) = %d, %v, want %d, true and a non-empty name", b, got, ok, b)
		}
	}
	if _, ok := Named("no such mutant"); ok {
		t.Error("Named accepted an unknown name")
	}
}
