package invariants

import "testing"

// Check is an assertion that is active only with the invariants build tag, as reported by Enabled.
// The test runs in both kinds of build, and a false condition must panic only with the tag.
func TestCheck_PanicsOnlyWhenCompiledIn(t *testing.T) {
	Check(true, "a condition that holds is never reported")
	defer func() {
		if got := recover() != nil; got != Enabled {
			t.Fatalf("Check(false) panicked = %v, want %v (the value of Enabled)", got, Enabled)
		}
	}()
	Check(false, "entry %d", 7)
}

// An assertion that holds must not allocate, so that it can be used on hot paths.
func TestCheck_AllocatesNothingWhenCompiledOut(t *testing.T) {
	n := 1
	if got := testing.AllocsPerRun(100, func() { Check(n == 1, "n is one") }); got != 0 {
		t.Fatalf("a passing Check allocated %v times, want 0", got)
	}
}
