//go:build (integration || long) && unix

package limits

import (
	"flag"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

var runsExpensive = flag.Bool("expensive", false, "also test the limits that take seconds to reach")

// A limit is one row of the table in docs/limits.md.
type limit struct {
	name   string // the row's first cell
	stated string // the limit, as the row's second cell states it
	// reached and exceeded are sizes for request. If exceeded is 0, it is reached+1.
	reached, exceeded int
	request           func(n int) [][]string
	// send replaces request for a limit that involves several connections. It returns the last reply.
	send      func(t *testing.T, first *resptest.Client, n int) string
	rejection string // the part of the error that names the limit
	// isTerse exempts the error from saying that nothing was executed, because clients compare its
	// whole text with Redis's, or because it is raised inside a script, like any other Lua error.
	isTerse     bool
	isExpensive bool
	settings    func(*vegadb.Config)
}

// usage is the cost of a request to this process, which contains both the client and the server.
type usage struct {
	cpu   time.Duration
	bytes uint64 // allocated, which is more than is ever in use
}

// caps returns the most that reaching or exceeding the limit may cost. They are several times the
// usual cost, because they are meant to detect quadratic growth on a busy machine.
func (l limit) caps() usage {
	if l.isExpensive {
		return usage{20 * time.Second, 4 << 30}
	}
	return usage{2 * time.Second, 128 << 20}
}

func usageSoFar(t *testing.T) usage {
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		t.Fatal(err)
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return usage{time.Duration(r.Utime.Nano() + r.Stime.Nano()), m.TotalAlloc}
}

// try sends the request of size n to a new server, and returns the first error among the replies,
// or "" if there is none.
func (l limit) try(t *testing.T, n int) (rejection string) {
	node := vegadbtest.Start(t, func(c *vegadb.Config) {
		if l.settings != nil {
			l.settings(c)
		}
	})
	c := resptest.Dial(t, node.Addr(), "FT.CREATE i PREFIX 1 doc: SCHEMA t TEXT", "JSON.SET j $ {}")
	record := func(reply string) {
		if rejection == "" && (strings.HasPrefix(reply, "-") || resptest.Lost(reply)) {
			rejection = reply
		}
	}
	var commands [][]string
	if l.request != nil {
		commands = l.request(n)
	}
	before := usageSoFar(t)
	if l.send != nil {
		record(l.send(t, c, n))
	}
	for batch := range slices.Chunk(commands, 1000) {
		for _, reply := range c.Pipeline(batch) {
			record(reply)
		}
	}
	after := usageSoFar(t)
	used := usage{after.cpu - before.cpu, after.bytes - before.bytes}
	t.Logf("size %d used %v and allocated %d MiB", n, used.cpu.Round(time.Millisecond), used.bytes>>20)
	if caps := l.caps(); used.cpu > caps.cpu || used.bytes > caps.bytes {
		t.Errorf("size %d exceeds the caps of %v and %d MiB", n, caps.cpu, caps.bytes>>20)
	}
	if rejection != "" && l.request != nil {
		resptest.Dial(t, node.Addr()).Want(0, "EXISTS written")
	}
	return rejection
}

var withoutEffect = regexp.MustCompile("(nothing was|was not) (executed|changed|added)|Transaction discarded")

func TestLimits_CanBeReachedAndAreRejectedClearly(t *testing.T) {
	for _, l := range limits {
		if l.isExpensive && !*runsExpensive {
			continue
		}
		t.Run(l.name+"/reached", func(t *testing.T) {
			if got := l.try(t, l.reached); got != "" {
				t.Errorf("size %d returned %.300q, want success", l.reached, got)
			}
		})
		t.Run(l.name+"/exceeded", func(t *testing.T) {
			got := l.try(t, max(l.exceeded, l.reached+1))
			t.Logf("the rejection is %.300q", got)
			if !strings.Contains(got, l.rejection) || !(l.isTerse || withoutEffect.MatchString(got)) {
				t.Errorf("got %.300q, want an error with %q that says that nothing was executed", got, l.rejection)
			}
		})
	}
}
