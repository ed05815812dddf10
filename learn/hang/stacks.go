package hang

import (
	"fmt"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/learn/syllabus"
)

// goroutine is one goroutine from a stack dump.
type goroutine struct {
	id, state string
	frames    []frame // innermost first, excluding the standard library
	elided    int     // the number of frames that the dump omits from the middle of a deep stack
}

// frame is one function call on a goroutine's stack.
type frame struct {
	function string // for example, "table.(*Table).Do"
	location string // in the form "path:line"
}

// describe returns the frame's line in a report, or "" if the frame is not part of the course.
func (f frame) describe() string {
	i := strings.LastIndex(f.location, "learn/")
	if i < 0 {
		return ""
	}
	// The compiler may attribute an empty loop to line 1.
	return fmt.Sprintf("  %s, in %s\n", strings.TrimSuffix(f.location[i:], ":1"), f.function)
}

// otherGoroutines returns all goroutines except the calling one. Stacks that do not fit into buffer
// are omitted.
func otherGoroutines(buffer []byte) (all []goroutine) {
	dump := string(buffer[:runtime.Stack(buffer, true)])
	// Blank lines separate the stacks, and the first one belongs to the calling goroutine.
	for _, stack := range strings.Split(dump, "\n\n")[1:] {
		// A stack starts with a header such as "goroutine 7 [chan receive]:". Each frame then takes
		// two lines, one for the function and one for its file and line.
		lines := strings.Split(stack, "\n")
		var g goroutine
		g.id, g.state, _ = strings.Cut(strings.TrimSuffix(lines[0], "]:"), " [")
		for i, line := range lines[:len(lines)-1] {
			if count, ok := strings.CutSuffix(line, " frames elided..."); ok {
				// A count that cannot be parsed is left at 0.
				g.elided, _ = strconv.Atoi(strings.TrimPrefix(count, "..."))
			}
			if strings.HasPrefix(line, "github.com/") {
				function := path.Base(line[:strings.LastIndex(line, "(")])
				location, _, _ := strings.Cut(strings.TrimSpace(lines[i+1]), " +0x")
				g.frames = append(g.frames, frame{function, location})
			}
		}
		all = append(all, g)
	}
	return all
}

// canRun reports whether the goroutine can make progress without help from another goroutine, a
// timer or the network. A goroutine that is waiting only for the operating system or the garbage
// collector counts as runnable.
func (g goroutine) canRun() bool {
	waits := []string{"chan ", "select", "sync.", "synctest", "sleep", "IO wait"}
	return !slices.ContainsFunc(waits, func(wait string) bool { return strings.HasPrefix(g.state, wait) })
}

// isPartOf reports whether the frame's function is one that the student writes in step s.
func (f frame) isPartOf(s syllabus.Step) bool {
	_, file, inStep := strings.Cut(f.location, "learn/"+s.Folder+"/")
	if !inStep || strings.Contains(file, "_test.go:") {
		return false
	}
	// Match the whole package, because the student may add files to it.
	if s.Function == "" {
		return path.Dir(file) == path.Dir(s.File)
	}
	// The surrounding dots match the name as a whole, and also match closures such as "Do.func1".
	return strings.HasPrefix(file, s.File) && strings.Contains(f.function+".", "."+s.Function+".")
}
