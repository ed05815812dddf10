package commandline

import (
	"path"
	"strconv"
	"strings"
)

// FreeMemory returns how many more bytes this process can use before its cgroup, or any ancestor
// cgroup, reaches 90% of its memory limit. The remaining 10% is headroom for other processes in the
// cgroup, such as a server. The result is negative if usage is already above 90%.
//
// The page cache counts as free memory, but files in a tmpfs do not. If no cgroup has a limit,
// limited is false.
func FreeMemory(readFile func(string) ([]byte, error)) (free int64, limited bool) {
	groups, _ := readFile("/proc/self/cgroup") // exists only on Linux
	for line := range strings.Lines(string(groups)) {
		var files memoryFiles
		// Each line has the form "ID:controllers:path". Cgroup v1 has a line for the "memory"
		// controller, and cgroup v2 has a single line with ID 0.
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

// memoryFiles holds the mount point, file names and memory.stat key prefix, all of which differ
// between cgroup v1 and v2.
type memoryFiles struct{ root, limit, usage, statPrefix string }

// free computes the result of FreeMemory for the single cgroup dir.
func (f memoryFiles) free(readFile func(string) ([]byte, error), dir string) (bytes int64, limited bool) {
	// number parses the number that follows prefix at the start of a line. It returns 0 if there is
	// no such number.
	number := func(text []byte, prefix string) int64 {
		_, rest, _ := strings.Cut("\n"+string(text), "\n"+prefix)
		value, _, _ := strings.Cut(rest, "\n")
		n, _ := strconv.ParseInt(value, 10, 64)
		return n
	}
	read := func(name string) []byte {
		// The file may be missing, because inside a container dir may be a path that exists only on
		// the host.
		text, _ := readFile(path.Join(f.root, dir, name))
		return text
	}
	limit := number(read(f.limit), "")
	if limit <= 0 || limit > 1<<60 { // cgroup v1 reports "no limit" as a huge number
		return 0, false
	}
	stat := read("memory.stat")
	cache := number(stat, f.statPrefix+"active_file ") + number(stat, f.statPrefix+"inactive_file ")
	return limit - limit/10 - (number(read(f.usage), "") - cache), true
}
