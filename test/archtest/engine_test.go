package archtest

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// frameUse matches references to a request's native protocol frame, its type, or its header flags.
var frameUse = regexp.MustCompile(`\.(Set)?Frame\b|\bwire\.(Request\b|Flag[A-Z]|Command[A-Z])`)

// bodyEncoding matches the functions and types that encode native reply bodies. bodyFiles matches
// the engine files that may use them: those named *_native.go, and those in package feed.
var (
	bodyEncoding = regexp.MustCompile(`\bwire\.((Append|Begin|Finish)\w+|EntryMeta|HistoryPiece|Change)\b`)
	bodyFiles    = regexp.MustCompile(`(_native|/feed/\w+)\.go$`)
)

// The engine executes requests from both the Redis protocol and VegaDB's native protocol, so it
// must not depend on the native wire format. The test searches the engine's source text for uses of
// request frames, and for reply encoding outside the files that are set aside for it.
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
		if use := bodyEncoding.Find(text); use != nil && !bodyFiles.MatchString(filepath.ToSlash(f.Path)) {
			t.Errorf("%s uses %s: encode native reply bodies only in files named *_native.go", f.Path, use)
		}
		checked++
	}
	if checked == 0 {
		t.Fatal("found no source files in the engine packages")
	}
}
