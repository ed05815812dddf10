//go:build integration || long

package archtest

import "testing"

func TestCommands_AreNeverComparedByName(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if f.Test {
			continue
		}
		for _, at := range nameComparisons(f.Syntax) {
			t.Errorf("%s compares a command's name or group: use Spec.Traits or Spec.Tag", f.Positions.Position(at))
		}
	}
}
