package commandline

import (
	"path"
	"strconv"
	"strings"
)

// FreeMemory returns how many more bytes this process can use before its cgroup, or one above it, is nine tenths full.
// The rest is a margin for the other processes in the cgroup, such as a server. The page cache counts as free, but
// files in a tmpfs do not. limited is false if no cgroup has a limit.
func FreeMemory(readFile func(string) ([]byte, error)) (free int64, limited bool) {
	groups, _ := readFile("/proc/self/cgroup") // it is missing on other systems than Linux
	for line := range strings.Lines(string(groups)) {
		var files memoryFiles
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case len(parts) < 3:
			continue
		case parts[1] == "memory":
			files = memoryFiles{"/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.usage_in_bytes", "total_"}
		case parts[0] == "0":
			files = memoryFiles{"/sys/fs/cgroup", "memory.max", "memory.current", ""}
		default:
			continue
		}
		for dir, done := path.Clean("/"+parts[2]), false; !done; dir = path.Dir(dir) {
			if bytes, ok := files.free(readFile, dir); ok && (!limited || bytes < free) {
				free = bytes
				limited = true
			}
			done = dir == "/"
		}
	}
	return free, limited
}

// memoryFiles has the names that one version of cgroups uses.
type memoryFiles struct{ root, limit, usage, statPrefix string }

// free is FreeMemory for a single cgroup.
func (f memoryFiles) free(readFile func(string) ([]byte, error), dir string) (bytes int64, limited bool) {
	// number returns the number after a prefix at the start of a line, or 0.
	number := func(text []byte, prefix string) int64 {
		_, rest, _ := strings.Cut("\n"+string(text), "\n"+prefix)
		value, _, _ := strings.Cut(rest, "\n")
		n, _ := strconv.ParseInt(value, 10, 64)
		return n
	}
	read := func(name string) []byte {
		text, _ := readFile(path.Join(f.root, dir, name)) // in a container, dir may be a path of the host
		return text
	}
	limit := number(read(f.limit), "")
	if limit <= 0 || limit > 1<<60 { // version 1 has a huge number for "no limit"
		return 0, false
	}
	stat := read("memory.stat")
	cache := number(stat, f.statPrefix+"active_file ") + number(stat, f.statPrefix+"inactive_file ")
	return limit - limit/10 - (number(read(f.usage), "") - cache), true
}
