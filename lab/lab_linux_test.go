//go:build simulator || long

package lab_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/lab/labtest"
	"github.com/prakashpandey/vegadb/sim/world"
)

// simulator builds the laboratory's runner and executes orders with it. An order describes a
// simulated cluster run, and yields a story, which is a diagram of the run with a narration. Most
// tests start from the order that lostReplyOrder returns.
var simulator labtest.Runner

func TestMain(m *testing.M) {
	defer simulator.Remove()
	m.Run()
}

func TestStory_SameOrderGivesTheSameStory(t *testing.T) {
	a := simulator.Run(t, lostReplyOrder())
	b := simulator.Run(t, lostReplyOrder())
	if !reflect.DeepEqual(a, b) {
		t.Error("running the same order twice produced different stories")
	}
}

// Changing a scenario must not affect any event before the change. Shared links rely on this.
func TestStory_FaultChangesNothingBeforeIt(t *testing.T) {
	later := lostReplyOrder()
	later.Scenario.Faults = append(later.Scenario.Faults, world.ScheduledFault{AtMs: 1000, What: "power", Node: "3"})
	a := simulator.Run(t, lostReplyOrder())
	b := simulator.Run(t, later)
	for i, step := range a.Steps {
		if step.At < 1000 && step != b.Steps[i] {
			t.Fatalf("step %d = %+v without the later fault, but %+v with it", i, step, b.Steps[i])
		}
	}
	if a.Hash == b.Hash {
		t.Error("the run has the same hash with and without the added fault")
	}
}

// Ana increments a counter, and the reply is lost. Her app retries with the same sequence number,
// so the increment is applied only once and she reads 1.
func TestStory_DescribesALostReply(t *testing.T) {
	s := simulator.Run(t, lostReplyOrder())
	var text strings.Builder
	for _, step := range s.Steps {
		text.WriteString(step.Text + "\n")
	}
	for _, want := range []string{"reply “1” is lost", "app cannot tell.**", "**same number**, #1", "Ana sees **1**"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("story does not contain %q:\n%s", want, &text)
		}
	}
	if !s.Verdict.Legal || s.Found != "1" || s.Leader != 1 {
		t.Errorf(`got verdict %+v, result %q and leader %d; want a legal run, result "1" and leader 1`,
			s.Verdict, s.Found, s.Leader)
	}
}

// A follower often sends the same acknowledgment twice. The story must not confuse the two arrows,
// or the commit would be drawn before the acknowledgment that caused it.
func TestStory_CommitIsDrawnAfterItsAcknowledgement(t *testing.T) {
	// Try several seeds, because the duplicate depends on timing. An acknowledgment is drawn as an
	// arrow labeled "saved".
	for o := lostReplyOrder(); o.Seed < 17; o.Seed++ {
		s := simulator.Run(t, o)
		commit := s.Marks[slices.IndexFunc(s.Marks, func(m lab.Mark) bool { return m.Kind == "commit" })]
		if !slices.ContainsFunc(s.Arrows,
			func(a *lab.Arrow) bool { return a.Text == "saved" && !a.Minor && a.ArrivedAt <= commit.At }) {
			t.Errorf("seed %d: the commit at %v ms is drawn before any acknowledgment arrives", o.Seed, commit.At)
		}
	}
}

// When a reader follows one key, the story omits all other keys, but the underlying run stays the
// same.
func TestStory_FollowsOneKey(t *testing.T) {
	o := lostReplyOrder()
	o.Script += "\nBen 300 put weather rain\nBen 600 get weather"
	all := simulator.Run(t, o)
	o.Key = "weather"
	o.Only = true
	one := simulator.Run(t, o)
	// Equal hashes mean that the runs were identical. Keys still lists both keys.
	if all.Hash != one.Hash || !slices.Equal(one.Keys, []string{"likes", "weather"}) {
		t.Errorf("got hashes %s and %s, and keys %v; want equal hashes and keys [likes weather]",
			all.Hash, one.Hash, one.Keys)
	}
	// The filtered story must mention neither "likes" nor its log entry, "+1".
	text := func(s *lab.Story) string { return fmt.Sprintf("%+v %+v %+v", s.Steps, s.Marks, s.States) }
	if !strings.Contains(text(all), "likes") || strings.Contains(text(one), "likes") || strings.Contains(text(one), "+1") || !strings.Contains(text(one), "weather = rain") {
		t.Errorf(`want "likes" only in the full story, and "weather = rain" in the filtered one; `+
			"filtered story:\n%s", text(one))
	}
}

// A value counts as stale only if an acknowledged write has replaced it.
func TestStory_ValueAfterADeleteOrAnUnknownWriteIsNotOld(t *testing.T) {
	o := lostReplyOrder()
	// Start losing replies at 100 ms, and disable retries. The put at 120 ms then takes effect, but
	// its outcome is unknown to the client.
	o.Scenario.NoRetry, o.Scenario.Faults[0].AtMs = true, 100
	o.Script = "Ana 20 put likes 1\nAna 40 delete likes\nAna 60 get likes\nAna 120 put likes 2\nAna 1000 get likes"
	var got []string
	for _, a := range simulator.Run(t, o).Answers {
		if got = append(got, a.Value); a.Old || a.Foreign {
			t.Errorf("got outcome %+v, want neither Old nor Foreign", a)
		}
	}
	if want := []string{"done", "done", "nothing", "unknown", "2"}; !slices.Equal(got, want) {
		t.Errorf("outcomes = %q, want %q", got, want)
	}
}

// After any fault, the status card of every node must eventually show the counter's value. The test
// covers the cluster sizes and faults that the laboratory's free play mode offers.
func TestStory_EveryNodeShowsTheValueAfterEachFault(t *testing.T) {
	for _, nodes := range []int{1, 5} {
		for _, what := range []string{"power", "kill", "pause", "stall", "slow", "isolate"} {
			if nodes == 1 && what == "isolate" {
				continue
			}
			o := lostReplyOrder()
			o.Nodes, o.Scenario.EndMs, o.Scenario.Faults[0].What = nodes, 4000, what
			s := simulator.Run(t, o)
			values := make([]string, nodes)
			// States are in time order, so this keeps each node's final value.
			for _, st := range s.States {
				values[st.Node-1] = st.Value
			}
			if !s.Verdict.Legal || s.Found != "1" || !slices.Equal(values, slices.Repeat([]string{"1"}, nodes)) {
				t.Errorf(`%s: got verdict %+v, result %q and node values %q; want a legal run with "1" everywhere`,
					what, s.Verdict, s.Found, values)
			}
		}
	}
}
