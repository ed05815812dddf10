package command

import "testing"

// A command that declares no Access, and whose flags do not classify it, must get the most
// restrictive one, AccessAdmin. This includes a write without keys.
func TestAccess_DefaultsToAdminOnly(t *testing.T) {
	for _, spec := range []*Spec{{Name: "new"}, {Name: "new", Flags: FlagWrite}, {Name: "new", Kind: KindEngine}} {
		if got := spec.defaultAccess(); got != AccessAdmin {
			t.Errorf("defaultAccess() of %+v = %d, want AccessAdmin", spec, got)
		}
	}
}
