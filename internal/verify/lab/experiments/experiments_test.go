package experiments

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
)

// root is the module's directory.
const root = "../../../.."

// What an experiment names exists: functions, pages, and the tests that notice its bugs.
func TestTexts_WhatTheTextsNameIsThere(t *testing.T) {
	has := func(pattern, text string) bool {
		files, _ := filepath.Glob(filepath.Join(root, pattern))
		for _, name := range files {
			if b, err := os.ReadFile(name); err == nil && strings.Contains(string(b), text) {
				return true
			}
		}
		return false
	}
	for i, e := range All() {
		if e.Number != i+1 {
			t.Fatalf("experiment %d is at place %d", e.Number, i+1)
		}
		for _, s := range e.Code {
			name := s.Func[strings.LastIndex(s.Func, ".")+1:]
			if !has(s.File, " "+name+"(") && !has(s.File, ") "+name+"(") && !has(s.File, "type "+name+" ") && !has(s.File, "\t"+name+" ") {
				t.Errorf("experiment %d: %s has no %s", e.Number, s.File, s.Func)
			}
		}
		for _, l := range e.Read {
			page, _, _ := strings.Cut(l.To, "#")
			if !strings.Contains(page, "://") && !has(page, "") {
				t.Errorf("experiment %d: there is no %s", e.Number, page)
			}
		}
		for _, b := range e.Paper().Break {
			if _, known := mutant.Named(b.Bug); !known || !has(b.Package+"/*_test.go", "func "+b.Test+"(") {
				t.Errorf("experiment %d: %+v is not there", e.Number, b)
			}
		}
	}
}
