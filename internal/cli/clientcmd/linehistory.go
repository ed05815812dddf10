package clientcmd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// The oldest lines are discarded when the history exceeds either of these limits.
const (
	maxHistoryLines = 1000
	maxHistoryBytes = 1 << 20
)

// lineHistory holds the lines that the user has entered in the shell, oldest first.
type lineHistory struct {
	file  string // empty if the history is not saved
	lines []string
}

func (h *lineHistory) Len() int        { return len(h.lines) }
func (h *lineHistory) At(i int) string { return h.lines[i] }

func loadHistory(file string) *lineHistory {
	text, _ := os.ReadFile(file) // the history is optional
	return &lineHistory{file: file, lines: strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })}
}

// add appends a line to the history and atomically rewrites the history file. The file is readable
// only by its owner, because the lines can contain stored values.
func (h *lineHistory) add(line string) error {
	if n := len(h.lines); n > 0 && h.lines[n-1] == line {
		return nil
	}
	h.lines = append(h.lines, line)
	text := strings.Join(h.lines, "\n") + "\n"
	for len(h.lines) > maxHistoryLines || len(text) > maxHistoryBytes {
		text = text[len(h.lines[0])+1:]
		h.lines = h.lines[1:]
	}
	if h.file == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(h.file), 0o700); err != nil {
		return err
	}
	return vfs.ReplaceOSFile(h.file, []byte(text), 0o600)
}

// mayHavePassword reports whether a line might contain a password and must therefore be kept out of
// the history.
func mayHavePassword(line string) bool {
	return slices.ContainsFunc(strings.Fields(strings.ToLower(line)), func(word string) bool {
		return slices.Contains([]string{"auth", "auth2", "setuser", "requirepass", "masterauth"}, word) ||
			(strings.Contains(word, "://") && strings.Contains(word, "@"))
	})
}

// historyFile returns the path of the history file according to the XDG Base Directory
// Specification, or "" if there is no home directory.
func historyFile(getenv func(string) string) string {
	dir := getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(dir) { // the specification says to ignore relative paths
		home := getenv("HOME")
		if home == "" {
			return ""
		}
		dir = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(dir, "vegadb", "client_history")
}
