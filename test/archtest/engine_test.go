package archtest

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// frameUse matches the native frame of a request, its type, and the flags of its header.
var frameUse = regexp.MustCompile(`\.(Set)?Frame\b|\bwire\.(Request\b|Flag[A-Z]|Command[A-Z])`)

func TestEngine_NeverSeesANativeFrame(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for _, f := range files {
		if f.Test || !matches("engine/...", f.Package) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(root, f.Path))
		if err != nil {
			t.Fatal(err)
		}
		if use := frameUse.Find(text); use != nil {
			t.Errorf("%s uses %s: add a field to request.Options, and set it in Request.SetFrame", f.Path, use)
		}
		checked++
	}
	if checked == 0 {
		t.Fatal("found no file of the engine")
	}
}
