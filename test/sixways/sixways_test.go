//go:build integration || long

package sixways

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// conformanceFiles lists the glob patterns of the conformance files, relative to the repository
// root.
var conformanceFiles = []string{
	"internal/*/testdata/conformance/*.txt",
	"internal/types/*/testdata/conformance/*.txt",
}

// A step is one line of a conformance file, which is a script of Redis commands. It either runs a
// command or advances the clock.
type step struct {
	pos     string // file and line
	first   bool   // first step of its file, which starts with no data
	args    []string
	advance time.Duration // if args is nil, advance the clock by this much
	// clockAdvanced is set once the file has advanced the clock. From then on, a background sweep
	// may remove expired keys at any time, so events and invalidations are not compared.
	clockAdvanced bool
	// fieldsMayExpire is set if clockAdvanced is set and the file makes hash fields expire. A hash
	// whose fields have all expired counts as a hit until the sweep removes it, and as a miss
	// afterward.
	fieldsMayExpire bool
}

// expiresFields matches the commands that may set an expiration time on a hash field.
var expiresFields = regexp.MustCompile(`(?im)^H(P?EXPIRE(AT)?|[GS]ETEX) `)

// The test runs every conformance command in each way (plain, inside MULTI, from Lua, and so on),
// each on its own server. It compares each way's replies and side effects with the plain run. Every
// difference must be explained by a rule in differences_test.go, and every rule must be needed.
func TestCommands_BehaveTheSameHoweverTheyArrive(t *testing.T) {
	steps := readSteps(t)
	// All servers start from the same stopped clock, so that their TTLs agree. Round(0) strips the
	// monotonic reading.
	now := time.Now().Truncate(time.Second).Round(0)
	all := ways()
	outcomes := make([][]outcome, len(all))
	ran := t.Run("run", func(t *testing.T) {
		for i, w := range all {
			t.Run(string(w), func(t *testing.T) {
				t.Parallel()
				outcomes[i] = run(t, w, steps, now)
			})
		}
	})
	if !ran {
		return
	}
	used := map[string]bool{}
	// The first way is plain, which is the reference for the others.
	for i, w := range all[1:] {
		for _, a := range aspects {
			compare(t, w, a, steps, outcomes[0], outcomes[i+1], used)
		}
	}
	for _, rule := range rules() {
		if !used[rule.name] {
			t.Errorf("this difference no longer occurs, so remove its rule: %s", rule.name)
		}
	}
}

// run executes the steps in the given way and returns the outcome of each.
func run(t *testing.T, w way, steps []step, now time.Time) []outcome {
	s := startServer(t, w, now)
	conn := resptest.Dial(t, s.addr)
	o := newObserver(t, s, conn)
	send := sender(t, w, s, conn)
	outcomes := make([]outcome, len(steps))
	for i, st := range steps {
		if st.first {
			// Delete the keys individually. FLUSHALL would send a single invalidation for all keys,
			// which could replace the marker's.
			keys := slices.DeleteFunc(resptest.Strings(conn.Do("KEYS", "*")), isMarker)
			conn.Do("DEL", keys)
			o.collect()
		}
		if st.args == nil {
			s.advance(st.advance)
			continue
		}
		text := sortRandomReply(st.args, send(st.args))
		outcomes[i] = o.collect()
		outcomes[i][reply] = text
	}
	return outcomes
}

// sortRandomReply sorts the elements of a reply whose order is random, so that it can be compared.
func sortRandomReply(args []string, text string) string {
	if strings.EqualFold(args[0], "spop") && text[0] == '*' {
		return fmt.Sprint(slices.Sorted(slices.Values(resptest.Strings(text))))
	}
	return text
}

// compare reports the differences that no rule explains. It records in used the rules that
// explained a difference.
func compare(t *testing.T, w way, a aspect, steps []step, want, got []outcome, used map[string]bool) {
	const maxShown = 10
	n := 0
	early := map[string]bool{}
	for i, st := range steps {
		if want[i][a] == got[i][a] || (st.clockAdvanced && a != reply && a != statistics) {
			continue
		}
		if st.fieldsMayExpire && a == statistics && joinLookups(want[i][a]) == joinLookups(got[i][a]) {
			continue
		}
		d := difference{way: w, aspect: a, args: st.args, plain: want[i], got: got[i], invalidatedEarly: early}
		if name := explain(d); name != "" {
			used[name] = true
			continue
		}
		n++
		if n <= maxShown || testing.Verbose() {
			t.Errorf("%s: %.100q: %s\n\tplain: %.200q\n\t%s: %.200q", st.pos, st.args, a, want[i][a], w, got[i][a])
		}
	}
	if n > maxShown {
		t.Errorf("%s, %s: %d differences in total (use -v to see them all)", w, a, n)
	}
}

// readSteps returns the commands from all conformance files. It ignores the expected replies, which
// are checked by the tests in each file's own package.
func readSteps(t *testing.T) (steps []step) {
	for _, pattern := range conformanceFiles {
		paths, _ := filepath.Glob("../../" + pattern) // the patterns are valid
		for _, path := range paths {
			steps = append(steps, readFile(t, path)...)
		}
	}
	if len(steps) < 2000 {
		t.Fatalf("found only %d commands in %q; have the files moved?", len(steps), conformanceFiles)
	}
	return steps
}

// readFile parses a conformance file. Commands appear between a "run" line and a "----" line, and
// "advance DURATION" moves the clock forward.
func readFile(t *testing.T, path string) (steps []step) {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	inRun := false
	clockAdvanced := false
	hasFieldExpiry := expiresFields.Match(text)
	for i, line := range strings.Split(string(text), "\n") {
		st := step{pos: fmt.Sprint(filepath.Base(path), ":", i+1), first: len(steps) == 0, clockAdvanced: clockAdvanced}
		st.fieldsMayExpire = clockAdvanced && hasFieldExpiry
		duration, advances := strings.CutPrefix(line, "advance ")
		switch {
		case line == "run" || line == "----":
			inRun = line == "run"
			continue
		case inRun:
			st.args, err = split(line)
		case advances:
			st.advance, err = time.ParseDuration(duration)
			clockAdvanced = true
		default:
			continue
		}
		if err != nil {
			t.Fatalf("%s: cannot parse the line: %v", st.pos, err)
		}
		steps = append(steps, st)
	}
	return steps
}

// split returns the arguments of an inline command.
func split(line string) (words []string, err error) {
	parser := resp.Parser{Limits: resp.DefaultLimits()}
	args, _, err := parser.Next([]byte(line+"\r\n"), nil)
	for _, arg := range args {
		words = append(words, string(arg))
	}
	return words, err
}
