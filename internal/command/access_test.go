package command

import "testing"

func TestAccess_DefaultsToAdminOnly(t *testing.T) {
	for _, spec := range []*Spec{{Name: "new"}, {Name: "new", Flags: FlagWrite}, {Name: "new", Kind: KindEngine}} {
		if got := spec.defaultAccess(); got != AccessAdmin {
			t.Errorf("defaultAccess() of %+v = %d, want AccessAdmin", spec, got)
		}
	}
}
