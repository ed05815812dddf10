package vfs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// incidentalNames lists files that file systems, file managers and other tools create
// automatically. They do not count as directory contents.
var incidentalNames = []string{
	"lost+found", ".snapshot", ".snapshots", ".zfs", "@eaDir", // file systems and file servers
	".DS_Store", ".localized", ".Spotlight-V100", ".fseventsd", ".Trashes", ".TemporaryItems", // macOS
	"Thumbs.db", "desktop.ini", "System Volume Information", "$RECYCLE.BIN", // Windows
	".directory", ".gitkeep", ".keep", ".gitignore",
}

// isIncidental reports whether name is in incidentalNames, or is a macOS attribute file, a desktop
// trash directory, or an NFS placeholder for a file that was deleted while open.
func isIncidental(name string) bool {
	return slices.Contains(incidentalNames, name) || strings.HasPrefix(name, "._") ||
		strings.HasPrefix(name, ".Trash-") || strings.HasPrefix(name, ".nfs")
}

// visibleNames converts a directory's entries to the result of List, by removing the incidental
// files and sorting the rest.
func visibleNames(names []string) []string {
	names = slices.DeleteFunc(names, isIncidental)
	slices.Sort(names)
	return names
}

// urlScheme matches the start of a URL. It requires at least two characters, because C://data is a
// valid path on Windows.
var urlScheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]+:/`)

// remotePath matches scp and rsync paths, such as user@host:path and 10.0.0.7:/path.
var remotePath = regexp.MustCompile(`^([\w.-]+@[A-Za-z][\w.-]*|([\w.-]+@)?\d+(\.\d+){3}):`)

// CheckLocal returns an error if a user-supplied path is a URL, a path on another machine, or "-".
// The operating system would accept these as local paths, treating s3://bucket/x, for example, as a
// path inside a directory named "s3:". The error includes only the URL's scheme, because the rest
// may contain a password.
func CheckLocal(path string) error { return CheckPath(path, "a local path") }

// CheckPath is like CheckLocal, for callers that accept more than just local paths. The error uses
// expected to describe what the user should specify instead.
func CheckPath(path, expected string) error {
	if path == "-" {
		return fmt.Errorf("- (standard input or output) is not supported here: specify %s", expected)
	}
	if scheme := urlScheme.FindString(path); scheme != "" {
		return fmt.Errorf("URLs (%s/…) are not supported: specify %s, and copy the data with another tool",
			scheme, expected)
	}
	if host := remotePath.FindString(path); host != "" {
		return fmt.Errorf("paths on other machines (%s…) are not supported: specify %s", host, expected)
	}
	return nil
}
