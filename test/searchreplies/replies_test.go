//go:build integration || long

package searchreplies

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// minEqual is the minimum number of scenarios that must match Redis. It keeps the list of
// differences from growing without bound.
const minEqual = 750

// A scenario is one line of testdata/replies.jsonl.gz: setup commands, a search command, and the
// replies that Redis returned for it. See the package comment for its fields.
type scenario struct {
	ID                         string
	Setup                      [][]any
	Cmd                        []any
	Resp2, Resp3               any
	Order, Lists, Total, Match string
	Tol                        float64
	Pick                       []string

	command []string
}

func readScenarios(t *testing.T) (all []*scenario) {
	file, err := os.Open("testdata/replies.jsonl.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unpacked, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	for decoder := json.NewDecoder(unpacked); decoder.More(); {
		s := &scenario{}
		if err := decoder.Decode(s); err != nil {
			t.Fatal(err)
		}
		s.command = commandOf(s.Cmd)
		if s.Resp3 == nil {
			s.Resp3 = s.Resp2
		}
		all = append(all, s)
	}
	return all
}

// commandOf converts recorded arguments to strings.
func commandOf(args []any) (command []string) {
	for _, arg := range args {
		command = append(command, fmt.Sprint(fromJSON(arg)))
	}
	return command
}

// readDifferences returns the reason for each scenario listed in testdata/differences.txt. In that
// file, an unindented line states a reason, and the indented lines below it list the scenarios that
// it applies to.
func readDifferences(t *testing.T) map[string]string {
	text, err := os.ReadFile("testdata/differences.txt")
	if err != nil {
		t.Fatal(err)
	}
	reasons := map[string]string{}
	var reason string
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "\t") {
			reason = strings.TrimSpace(line)
			continue
		}
		if !strings.HasPrefix(reason, "Refused: ") && !strings.HasPrefix(reason, "Differs: ") {
			t.Fatalf("%s has the reason %q, want one that starts with Refused or Differs", line, reason)
		}
		for _, id := range strings.Fields(line) {
			reasons[id] = reason
		}
	}
	return reasons
}

// unsupportedError matches the errors with which VegaDB rejects an unsupported feature.
var unsupportedError = regexp.MustCompile("is not supported by VegaDB|not allowed from script|^EXECABORT")

// A connection runs scenarios on one node, and reuses the node's state between scenarios where it
// can.
type connection struct {
	t      *testing.T
	client *resptest.Client

	cursor   string  // from the last reply that contained a cursor
	rejected bool    // a reply reported an unsupported feature
	setup    [][]any // commands that produced the node's state; nil if unknown
}

func connect(t *testing.T) *connection {
	return &connection{client: resptest.Dial(t, vegadbtest.Start(t).Addr())}
}

// hasCursor reports whether the reply to command includes a cursor.
func hasCursor(command []string) bool {
	isRead := command[0] == "FT.CURSOR" && command[1] == "READ"
	return isRead || slices.Contains(command, "WITHCURSOR")
}

// send sends commands as one pipeline, and returns the last reply.
func (c *connection) send(commands ...[]string) (reply any) {
	replies := c.client.Pipeline(commands)
	for i, command := range commands {
		v, _ := resp.ParseValue([]byte(replies[i])) // errors are compared like other replies
		if resptest.Lost(replies[i]) {
			c.t.Fatalf("no reply to %q: %s", command, replies[i])
		}
		if hasCursor(command) && len(v.Elements) == 2 {
			c.cursor = fmt.Sprint(v.Elements[1].N)
		}
		c.rejected = c.rejected || (v.Kind == '-' && unsupportedError.Match(v.Bulk))
		reply = fromRESP(v)
	}
	return reply
}

// play runs a scenario in the given protocol version ("2" or "3") and returns the reply to its
// command. It resets the node first, unless the previous scenario had the same setup and made no
// changes.
func (c *connection) play(s *scenario, protocol string) any {
	onlyReads := s.command[0] == "FT.SEARCH" || s.command[0] == "FT.AGGREGATE"
	if onlyReads && !c.rejected && c.setup != nil && reflect.DeepEqual(c.setup, s.Setup) {
		return c.send([]string{"HELLO", protocol}, s.command)
	}
	c.setup = nil
	if onlyReads {
		c.setup = s.Setup
	}
	c.rejected = false
	// Undo the previous scenario, which may have created the user "app".
	pending := [][]string{{"RESET"}, {"FLUSHALL"}, {"ACL", "DELUSER", "app"}, {"HELLO", protocol}}
	for _, step := range append(convertSetup(s.Setup), slices.Clone(s.command)) {
		cursorAt := slices.Index(step, "@cursor")
		// Flush the pipeline first, because this step needs the earlier commands to have run.
		if cursorAt >= 0 || step[0] == "@sleep" {
			c.send(pending...)
			pending = nil
		}
		if cursorAt >= 0 {
			step[cursorAt] = c.cursor
		}
		switch step[0] {
		case "@sleep":
			// Sleep instead of polling, because checking whether the key has expired would delete
			// it and change the scenario.
			duration, _ := time.ParseDuration(step[1] + "ms")
			time.Sleep(duration)
		case "@indexed": // nothing to do, because searches wait for the index
		default:
			pending = append(pending, step)
		}
	}
	return c.send(pending...)
}

func convertSetup(setup [][]any) (commands [][]string) {
	for _, step := range setup {
		commands = append(commands, commandOf(step))
	}
	return commands
}

// The test replays every recorded scenario against VegaDB. A reply may differ from Redis only if
// testdata/differences.txt lists the scenario, and every listed scenario must still differ.
func TestReplies_MatchRedisOrAreListedWithAReason(t *testing.T) {
	scenarios := readScenarios(t)
	reasons := readDifferences(t)
	if equal := len(scenarios) - len(reasons); equal < minEqual {
		t.Errorf("only %d of %d scenarios are expected to match Redis, want at least %d",
			equal, len(scenarios), minEqual)
	}
	c := connect(t)
	for _, s := range scenarios {
		reason := reasons[s.ID]
		delete(reasons, s.ID)
		t.Run(s.ID, func(t *testing.T) {
			c.t = t
			c.check(s, reason)
		})
	}
	for id := range reasons {
		t.Errorf("differences.txt lists %s, but there is no such scenario", id)
	}
}

// Most of the RETURN scenarios share an index that uses two options that VegaDB does not support.
// Here, each option only hides a field, so the replies must be equal once the options and their
// fields are removed.
func TestReplies_ReturnScenariosMatchWithoutUnsupportedOptions(t *testing.T) {
	c := connect(t)
	// These are the two options, each followed by the field that it names and that field's value.
	unused := []any{"LANGUAGE_FIELD", "lg", "english", "PAYLOAD_FIELD", "pl", "load"}
	for _, s := range readScenarios(t) {
		if !strings.HasPrefix(s.ID, "return-") || !slices.Contains(s.Setup[0], "PAYLOAD_FIELD") ||
			slices.Contains(s.command, "WITHPAYLOADS") {
			continue
		}
		for i, step := range s.Setup {
			s.Setup[i] = slices.DeleteFunc(step, func(arg any) bool { return slices.Contains(unused, arg) })
		}
		t.Run(s.ID, func(t *testing.T) {
			c.t = t
			c.check(s, "")
		})
	}
}

// check runs a scenario in RESP2 and RESP3. If reason is empty, the replies must match the
// recording. Otherwise they must differ, and VegaDB must have reported an unsupported feature if
// and only if the reason starts with "Refused".
func (c *connection) check(s *scenario, reason string) {
	var difference string
	for i, recorded := range []any{s.Resp2, s.Resp3} {
		protocol := fmt.Sprint(i + 2)
		got, want := s.normalize(c.play(s, protocol)), s.normalize(fromJSON(recorded))
		if !s.equal(want, got) {
			difference = fmt.Sprintf("%q in RESP%s\ngot  %v\nwant %v", s.command, protocol, got, want)
			break
		}
	}
	switch wantRejected := strings.HasPrefix(reason, "Refused"); {
	case reason == "" && difference != "":
		c.t.Errorf("the reply differs from Redis (rejected as unsupported: %v): %s", c.rejected, difference)
	case reason != "" && difference == "":
		c.t.Errorf("the reply matches Redis, but testdata/differences.txt lists it under %q", reason)
	case reason != "" && wantRejected != c.rejected:
		c.t.Errorf("rejected as unsupported = %v, which contradicts the listed reason %q: %s",
			c.rejected, reason, difference)
	case reason != "":
		c.t.Logf("%s\n%s", reason, difference)
	}
}
