package archtest

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// ceilings has the most tokens of Go that each top folder may have, without its tests. Comments, long names
// and line breaks are free, so packed code gains nothing. Neither does dividing a package.
//
// If a folder needs more, first look for code that the change replaces. Then raise its ceiling in the same
// commit, and say why in the message.
var ceilings = map[string]int{
	".":                  1_790,
	"bench":              11_980,
	"client":             52_610,
	"cmd":                56_270,
	"examples":           350,
	"internal/app":       7_930,
	"internal/auth":      17_560,
	"internal/base":      32_050,
	"internal/changelog": 7_480,
	"internal/cluster":   104_870,
	"internal/command":   41_660,
	"internal/engine":    91_890,
	"internal/node":      121_070,
	"internal/protocol":  41_950,
	"internal/request":   13_030,
	"internal/retry":     2_450,
	"internal/script":    42_490,
	"internal/server":    141_060,
	"internal/storage":   87_580,
	"internal/tools":     122_000,
	"internal/types":     104_330,
	"lab":                22_130,
	"packaging":          10,
	"scripts":            940,
	"sim":                73_410,
	"test":               14_890,
	"testkit":            31_440,
	"vegadbtest":         500,
}

const (
	// maxSum limits the sum of the ceilings. It may fall, and never rises.
	maxSum = 1_249_450
	// maxSlack is how far a ceiling may be above its folder. So a ceiling falls when code is deleted.
	maxSlack = 1000
)

func TestSize_EachTopFolderStaysBelowItsCeiling(t *testing.T) {
	sizes := map[string]int{}
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (path == "learn" || path == "dist" || d.Name() == "node_modules" || d.Name() == ".git"):
			return fs.SkipDir // the course for students, and what is not ours
		case d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		text, err := os.ReadFile(filepath.Join(root, path))
		sizes[topFolder(path)] += countTokens(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for folder, size := range sizes {
		if size > ceilings[folder] {
			t.Errorf("%s has %d tokens, and its ceiling is %d", folder, size, ceilings[folder])
		}
	}
	sum := 0
	for folder, ceiling := range ceilings {
		sum += ceiling
		if ceiling > sizes[folder]+maxSlack {
			t.Errorf("%s has only %d tokens: lower its ceiling of %d", folder, sizes[folder], ceiling)
		}
	}
	if sum > maxSum {
		t.Errorf("the ceilings add up to %d tokens, and the limit is %d: delete code", sum, maxSum)
	}
}

// topFolder returns "cmd" for cmd/server/main.go, and "internal/node" for internal/node/datadir/dir.go.
func topFolder(path string) string {
	parts := strings.Split(path, "/")
	if len(parts) == 1 {
		return "."
	}
	if parts[0] == "internal" {
		return "internal/" + parts[1]
	}
	return parts[0]
}

// countTokens leaves out commas and semicolons, because line breaks add them.
func countTokens(text []byte) (n int) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(text)), text, nil, 0)
	for {
		switch _, kind, _ := s.Scan(); kind {
		case token.EOF:
			return n
		case token.COMMA, token.SEMICOLON:
		default:
			n++
		}
	}
}
