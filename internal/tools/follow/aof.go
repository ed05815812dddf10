package follow

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// AppendOnlyFiles returns the files of an append-only directory in the order in which they must be
// loaded. Its manifest has a line for each:
//
//	file appendonly.aof.1.base.rdb seq 1 type b        b: a snapshot; i: the commands since; h: no longer needed
//	file appendonly.aof.1.incr.aof seq 1 type i startoffset 0        Redis 8 has more fields
func AppendOnlyFiles(dir string) (files []string, err error) {
	names, err := vfs.OS().List(dir)
	if err != nil {
		return nil, err
	}
	var manifests []string
	for _, name := range names {
		if strings.HasSuffix(name, ".manifest") {
			manifests = append(manifests, filepath.Join(dir, name))
		}
	}
	if len(manifests) != 1 {
		return nil, fmt.Errorf("%s is no append-only directory: it has %d files with the ending .manifest, not one",
			dir, len(manifests))
	}
	text, err := os.ReadFile(manifests[0])
	if err != nil {
		return nil, err
	}
	var base, later, history []string
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		at := strings.LastIndex(line, " seq ")
		if !strings.HasPrefix(line, "file ") || at < 5 {
			return nil, fmt.Errorf("%s: the line %.100q is unknown to this version", manifests[0], line)
		}
		name := line[5:at]
		if unquoted, err := strconv.Unquote(name); err == nil {
			name = unquoted
		}
		name = filepath.Join(dir, filepath.Base(name))
		_, kind, _ := strings.Cut(line[at:], " type ")
		switch kind, _, _ = strings.Cut(kind, " "); kind {
		case "b":
			base = append(base, name)
		case "i":
			later = append(later, name) // in order
		case "h":
			history = append(history, name)
		default:
			return nil, fmt.Errorf("%s: the type of file in the line %.100q is unknown to this version",
				manifests[0], line)
		}
	}
	if len(base)+len(later) == 0 {
		return nil, fmt.Errorf("%s names no files", manifests[0])
	}
	for _, name := range names {
		path := filepath.Join(dir, name)
		if len(later) == 0 && strings.HasSuffix(name, ".incr.aof") && !slices.Contains(history, path) {
			return nil, fmt.Errorf("%s does not name %s, and may be cut off: copy the directory again",
				manifests[0], name)
		}
	}
	for _, path := range base { // an empty file of commands is valid, but an empty snapshot is not
		if info, err := os.Stat(path); err == nil && info.Size() == 0 && strings.HasSuffix(path, ".rdb") {
			return nil, fmt.Errorf("%s is empty: copy the directory again", path)
		}
	}
	return slices.Concat(base, later), nil
}
