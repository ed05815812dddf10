package command

import "testing"

// Access classifies a command by what it can affect, which determines whether the command is
// written to the audit log and whether a read-only console accepts it. If a command's definition
// (its Spec) omits Access, defaultAccess derives one from the flags.
//
// When the flags are inconclusive, the result must be the most restrictive class, AccessAdmin, so
// that forgetting to classify a new command is safe. The cases are a command without flags, a write
// that names no keys, and a multi-step command that the engine executes.
func TestAccess_DefaultsToAdminOnly(t *testing.T) {
	for _, spec := range []*Spec{{Name: "new"}, {Name: "new", Flags: FlagWrite}, {
		Name:      "new",
		Execution: Execution{Kind: KindEngine},
	}} {
		if got := spec.defaultAccess(); got != AccessAdmin {
			t.Errorf("defaultAccess() of %+v = %d, want AccessAdmin", spec, got)
		}
	}
}
