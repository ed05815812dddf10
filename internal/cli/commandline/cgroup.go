package commandline

import (
	"iter"
	"path"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/cgroup"
)

// systemFiles reads the files in /proc and /sys. They exist only on Linux, and even there any of
// them may be missing.
type systemFiles func(name string) ([]byte, error)

// text returns the contents of a file, or "" if it cannot be read.
func (read systemFiles) text(name string) string {
	text, _ := read(name)
	return string(text)
}

// valueAfter returns the rest of the first line of text that starts with prefix, or "" if there is
// no such line.
func valueAfter(text, prefix string) string {
	_, rest, _ := strings.Cut("\n"+text, "\n"+prefix)
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// numberAfter parses the result of valueAfter, and converts a size in kB to bytes. It returns 0 if
// the value is not a number.
func numberAfter(text, prefix string) int64 {
	digits, inKiB := strings.CutSuffix(strings.TrimSpace(valueAfter(text, prefix)), " kB")
	n, _ := strconv.ParseInt(digits, 10, 64)
	if inKiB {
		return n << 10
	}
	return n
}

// limitAfter is like numberAfter for a cgroup's limit, and returns 0 if there is no limit. Cgroup v2
// writes "max" for no limit, and cgroup v1 writes a huge number.
func limitAfter(text, prefix string) int64 {
	if bytes := numberAfter(text, prefix); bytes < 1<<60 {
		return bytes
	}
	return 0
}

// hardLimit returns the memory limit of the cgroup in dir, or 0 if it has none. Cgroup v1 also
// reports the limits of ancestors that a container cannot see, such as that of an ECS task.
func (read systemFiles) hardLimit(dir string, layout cgroupLayout) int64 {
	limit := limitAfter(read.text(path.Join(dir, layout.max)), "")
	if layout.inherited == "" {
		return limit
	}
	return lowestLimit(limit, limitAfter(read.text(path.Join(dir, "memory.stat")), layout.inherited))
}

// cgroupLayout holds the names that differ between cgroup v1 and v2.
type cgroupLayout struct {
	max, high, usage string // files; cgroup v1 has no equivalent of high
	statPrefix       string // of the keys in memory.stat that include the descendants
	inherited        string // the key in memory.stat for the ancestors' lowest limit; only in cgroup v1
}

// cgroups yields the directories of this process's memory cgroup and of its ancestors.
func (read systemFiles) cgroups() iter.Seq2[string, cgroupLayout] {
	layouts := map[int]cgroupLayout{
		1: {
			max: "memory.limit_in_bytes", usage: "memory.usage_in_bytes",
			statPrefix: "total_", inherited: "hierarchical_memory_limit ",
		},
		2: {max: "memory.max", high: "memory.high", usage: "memory.current"},
	}
	return func(yield func(string, cgroupLayout) bool) {
		for dir, version := range cgroup.Dirs(read, "memory") {
			if !yield(dir, layouts[version]) {
				return
			}
		}
	}
}

// FreeMemory returns how many more bytes this process can use before its cgroup, or any ancestor
// cgroup, reaches 90% of its memory limit. The remaining 10% is headroom for other processes in the
// cgroup, such as a server. The result is negative if usage is already above 90%.
//
// The page cache counts as free memory, but files in a tmpfs do not. Only this cgroup's usage can
// be compared with the limit of an invisible ancestor. If no cgroup has a limit, limited is false.
func FreeMemory(readFile func(string) ([]byte, error)) (free int64, limited bool) {
	files := systemFiles(readFile)
	for dir, layout := range files.cgroups() {
		limit := files.hardLimit(dir, layout)
		if limit == 0 {
			continue
		}
		stat := files.text(path.Join(dir, "memory.stat"))
		cache := numberAfter(stat, layout.statPrefix+"active_file ")
		cache += numberAfter(stat, layout.statPrefix+"inactive_file ")
		used := numberAfter(files.text(path.Join(dir, layout.usage)), "") - cache
		if bytes := limit - limit/10 - used; !limited || bytes < free {
			free = bytes
			limited = true
		}
	}
	return free, limited
}

// cgroupSockets returns a function that reports how many bytes the cgroup's socket buffers
// currently use. Only cgroup v2 counts socket buffers against the memory limit, so on other systems
// the function returns 0.
func cgroupSockets(files systemFiles) func() int64 {
	stat := path.Join("/sys/fs/cgroup", valueAfter(files.text("/proc/self/cgroup"), "0::"), "memory.stat")
	return func() int64 { return numberAfter(files.text(stat), "sock ") }
}
