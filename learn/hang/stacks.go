package hang

import (
	"path"
	"runtime"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/learn/syllabus"
)

type goroutine struct {
	id, state string
	frames    []frame // innermost first, without those of the standard library
}

type frame struct {
	function string // "table.(*Table).Do"
	place    string // the file's path, a colon, and the line
}

// otherGoroutines returns all goroutines except the caller's, as far as their stacks fit into buffer.
func otherGoroutines(buffer []byte) (all []goroutine) {
	dump := string(buffer[:runtime.Stack(buffer, true)])
	for _, stack := range strings.Split(dump, "\n\n")[1:] {
		lines := strings.Split(stack, "\n")
		var g goroutine
		g.id, g.state, _ = strings.Cut(strings.TrimSuffix(lines[0], "]:"), " [")
		for i, line := range lines[:len(lines)-1] {
			if strings.HasPrefix(line, "github.com/") {
				function := path.Base(line[:strings.LastIndex(line, "(")])
				place, _, _ := strings.Cut(strings.TrimSpace(lines[i+1]), " +0x")
				g.frames = append(g.frames, frame{function, place})
			}
		}
		all = append(all, g)
	}
	return all
}

// canRun reports whether the goroutine needs only the operating system or the garbage collector to continue.
func (g goroutine) canRun() bool {
	waits := []string{"chan ", "select", "sync.", "synctest", "sleep", "IO wait"}
	return !slices.ContainsFunc(waits, func(wait string) bool { return strings.HasPrefix(g.state, wait) })
}

// isPartOf reports whether the student writes the frame's function in a step.
func (f frame) isPartOf(s syllabus.Step) bool {
	_, file, inStep := strings.Cut(f.place, "learn/"+s.Folder+"/")
	if !inStep || strings.Contains(file, "_test.go:") {
		return false
	}
	if s.Function == "" { // The student may add files.
		return path.Dir(file) == path.Dir(s.File)
	}
	return strings.HasPrefix(file, s.File) && strings.Contains(f.function+".", "."+s.Function+".")
}
