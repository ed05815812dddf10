package vfs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// incidentalNames are created by file systems, file managers and tools, without a user's intent.
var incidentalNames = []string{
	"lost+found", ".snapshot", ".snapshots", ".zfs", "@eaDir", // file systems and file servers
	".DS_Store", ".localized", ".Spotlight-V100", ".fseventsd", ".Trashes", ".TemporaryItems", // macOS
	"Thumbs.db", "desktop.ini", "System Volume Information", "$RECYCLE.BIN", // Windows
	".directory", ".gitkeep", ".keep", ".gitignore",
}

// incidental reports whether a file is one of incidentalNames, holds the attributes of another
// file (macOS), is a desktop's wastebasket, or was deleted while it was open (NFS).
func incidental(name string) bool {
	return slices.Contains(incidentalNames, name) || strings.HasPrefix(name, "._") ||
		strings.HasPrefix(name, ".Trash-") || strings.HasPrefix(name, ".nfs")
}

// listed is what List returns of a directory's entries, in any order.
func listed(names []string) []string {
	names = slices.DeleteFunc(names, incidental)
	slices.Sort(names)
	return names
}

// urlScheme needs two letters, because C://data is a path on Windows.
var urlScheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]+:/`)

// remotePath matches the paths of scp and rsync: user@host:path, and 10.0.0.7:/path.
var remotePath = regexp.MustCompile(`^([\w.-]+@[A-Za-z][\w.-]*|([\w.-]+@)?\d+(\.\d+){3}):`)

// CheckLocal returns an error if a user's path is a URL, a path on another machine, or "-". The
// operating system would accept them: s3://bucket/x is the folder x in a local folder "s3:". The
// error leaves out the rest of the URL, which may contain a password.
func CheckLocal(path string) error { return CheckPath(path, "a local path") }

// CheckPath is CheckLocal for a caller that has other choices too. The error tells the user to give wanted.
func CheckPath(path, wanted string) error {
	if path == "-" {
		return fmt.Errorf("- (standard input or output) is not supported here: give %s", wanted)
	}
	if scheme := urlScheme.FindString(path); scheme != "" {
		return fmt.Errorf("URLs (%s/…) are not supported: give %s, and copy the data with another tool",
			scheme, wanted)
	}
	if host := remotePath.FindString(path); host != "" {
		return fmt.Errorf("paths on other machines (%s…) are not supported: give %s", host, wanted)
	}
	return nil
}
