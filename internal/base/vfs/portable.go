package vfs

import (
	"errors"
	"fmt"
	"strings"
)

// This file makes Mem reject the operations that Windows rejects. The package comment lists them.

// ErrNotPortable is wrapped by the error that [Mem] returns for an operation that would fail on
// Windows.
var ErrNotPortable = errors.New("not allowed on Windows")

func notPortable(reason string) error { return fmt.Errorf("%w: %s", ErrNotPortable, reason) }

// checkName returns an error if base cannot be the name of a new file or directory.
func checkName(base string) error {
	if strings.ContainsAny(base, `<>:"|?*`) || strings.TrimRight(base, ". ") != base {
		return notPortable("the name is invalid")
	}
	return nil
}

// checkMovable returns an error if a directory entry cannot be removed or renamed now. The caller
// must hold Mem.mu.
func checkMovable(entry any) error {
	if n, ok := entry.(*memNode); ok && n.writers > 0 {
		return notPortable("the file is open for writing")
	}
	if d, ok := entry.(*memDir); ok && isOpen(d) {
		return notPortable("the directory contains an open file")
	}
	return nil
}

// isOpen reports whether a directory entry is an open file, or a directory with an open file
// anywhere below it. The caller must hold Mem.mu.
func isOpen(entry any) bool {
	switch entry := entry.(type) {
	case *memNode:
		return entry.open > 0
	case *memDir:
		for _, child := range entry.entries {
			if isOpen(child) {
				return true
			}
		}
	}
	return false
}
