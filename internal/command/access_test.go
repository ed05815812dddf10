package command

import "testing"

func TestAccess_IsForAdministratorsUnlessACommandIsOpened(t *testing.T) {
	for _, spec := range []*Spec{{Name: "new"}, {Name: "new", Flags: FlagWrite}, {Name: "new", Kind: KindScript}} {
		if got := spec.deriveAccess(); got != AccessAdmin {
			t.Errorf("%+v has the access %d", spec, got)
		}
	}
}

func TestAllowLists_NameEachCommandOnce(t *testing.T) {
	seen := map[string]bool{}
	for _, names := range allowLists {
		for _, name := range names {
			if theTable.Find(name) == nil || seen[name] {
				t.Errorf("%s is unknown, or listed twice", name)
			}
			seen[name] = true
		}
	}
}
