//go:build simulator || long

package lab_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/lab/labtest"
	"github.com/prakashpandey/vegadb/sim/world"
)

var (
	firstScript = flag.Uint64("from", 1, "seed of the first random script")
	scripts     = flag.Uint64("scripts", 0, "number of random scripts; the default depends on the long tag")
)

// hostileTexts look like the narrator's own labels, placeholders and markup, or like options.
var hostileTexts = []string{
	"failed", "unknown", "refused", "rejected", "done", "nothing", "not me", "no reply", "not a number", "+1", "delete",
	"a #1", "#ff0000", "**bold**", "`code`", `back\`, "{who} {value}", "%s %d", "<b>x</b>", "a = b", "“a”. Node 1", `"`,
	"@2", "x5", "7", "9223372036854775807", "żółć ♥", strings.Repeat("long ", 9) + "1", strings.Repeat("long ", 9) + "2",
}

func quote(text string) string { return `"` + strings.ReplaceAll(text, `"`, `""`) + `"` }

// randomOrder returns a run that a user could enter in free play. Its times are multiples of 100 ms
// and most of its faults hit the same node, so that faults often coincide or overlap.
func randomOrder(seed uint64) *lab.Order {
	rng := rand.New(rand.NewPCG(seed, 0))
	pick := func(choices ...string) string { return choices[rng.IntN(len(choices))] }
	quoted := func() string { return quote(pick(hostileTexts...)) }
	o := &lab.Order{
		Seed:     seed,
		Nodes:    []int{1, 3, 3, 3, 5}[rng.IntN(5)],
		Fsync:    pick("", "", "", "", "everysec", "never"),
		Bug:      pick("", "", "", "", "", "", "local-read", "repeat-as-new", "no-pre-vote"),
		Scenario: &world.Scenario{NoRetry: rng.IntN(4) == 0},
	}
	node := func() string { return fmt.Sprint(1 + rng.IntN(o.Nodes)) }
	if o.Nodes == 3 && rng.IntN(5) == 0 {
		o.Brief = true
		o.Scenario.Accounts = []world.Account{{Key: "savings", Value: "100"}, {Key: "checking", Value: "0"}}
	}
	keys := []string{quoted(), "k"}
	for range 3 + rng.IntN(10) {
		key := pick(keys[0], keys[0], keys[1])
		operation := pick("get "+key, "get "+key+" "+pick("local", "session", "lease", "bounded age=200"),
			"put "+key+" "+quoted(), "put "+key+" "+quoted(), "swap "+key+" "+quoted(),
			"incr "+key, pick("delete "+key, "lock "+pick(key, "lock")+" ttl=500"))
		if o.Scenario.Accounts != nil {
			operation = pick("transfer 30", "balances")
		}
		options := pick("", " @"+node()) + pick("", "", "", " x3", " x5/20", " x4/300")
		o.Script += fmt.Sprintln(pick("Ana", "Ben", "Émile"), 100*rng.IntN(25), operation+options)
	}
	favorite := node()
	kinds := []string{"power", "kill", "pause", "stall", "slow", "replies", "requests", "flip", "isolate", "link", "split"}
	if o.Nodes == 1 {
		kinds = kinds[:8]
	}
	kinds = append(kinds, slices.Repeat([]string{pick(kinds[:7]...)}, 5)...)
	for range rng.IntN(7) {
		f := world.ScheduledFault{
			AtMs:  100 * rng.Int64N(15),
			ForMs: 100 * rng.Int64N(15),
			What:  pick(kinds...),
			Node:  pick(favorite, favorite, favorite, node(), node(), "all"),
		}
		switch f.What {
		case "link", "split":
			f.Node = favorite
			f.Peer = fmt.Sprint(1 + (world.NodeNumber(favorite)+rng.IntN(o.Nodes-1))%o.Nodes)
		case "flip":
			f.Text = "k"
		}
		o.Scenario.Faults = append(o.Scenario.Faults, f)
	}
	return o
}

func TestStory_RandomScriptsAgreeWithTheirEvents(t *testing.T) {
	count := *scripts
	if count == 0 {
		count = 15
		if suite.Long {
			count = 300
		}
	}
	for seed := *firstScript; seed < *firstScript+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			o := randomOrder(seed)
			r, err := simulator.Execute(t.Context(), o)
			// Whether the log contains the text of a bit flip depends on the run.
			if problems, ok := errors.AsType[lab.Problems](err); ok && problems[0].Field == "faults" &&
				o.Scenario.Faults[problems[0].Line-1].What == "flip" {
				o.Scenario.Faults = slices.DeleteFunc(o.Scenario.Faults,
					func(f world.ScheduledFault) bool { return f.What == "flip" })
				r, err = simulator.Execute(t.Context(), o)
			}
			if err != nil {
				t.Fatal(err)
			}
			checkRun(t, r)
		})
	}
}

func TestStory_EveryHostileValueIsReadBack(t *testing.T) {
	o := &lab.Order{Seed: 7, Nodes: 3, Scenario: &world.Scenario{}}
	for i, text := range hostileTexts {
		o.Script += fmt.Sprintf("Ana %d put k %s\nBen %d get k\n", 20*i, quote(text), 20*i+10)
	}
	r := simulator.Observe(t, o)
	checkRun(t, r)
	for i, text := range hostileTexts {
		got := r.Story.Answers[2*i+1]
		if got.Result != lab.Value || got.Old || got.Foreign || !strings.HasPrefix(text, strings.TrimSuffix(got.Value, "…")) {
			t.Errorf("reading %q gives %+v, want that value", text, got)
		}
	}
}

// checkRun checks the captions of a run, and that its faults had the effect that they describe.
func checkRun(t *testing.T, r *labtest.Run) {
	t.Helper()
	for _, err := range r.CheckCaptions(nil) {
		t.Error(err)
	}
	var faults labtest.Events // only the events about faults, which makes the queries fast
	for _, e := range r.Events {
		switch what := e.What.(type) {
		case world.Fault:
			faults = append(faults, e)
			later := r.Events.Between(e.Ms, e.Ms+100)
			restarts := what.Ends && slices.Contains(labtest.StoppingFaults, what.Name) &&
				!faults.HasFault(e.Place, labtest.StoppingFaults...) && len(labtest.All[world.Fault](later, e.Place)) == 1
			if restarts && !labtest.Any[world.Process](later, e.Place) && what.Name != "pause" {
				t.Errorf("node %d does not start when its last fault ends at %.0f ms", e.Place, e.Ms)
			}
		case world.Frame, world.Response, world.Ready:
			if faults.HasFault(e.Place, labtest.StoppingFaults...) {
				t.Fatalf("node %d runs at %.0f ms, although a fault should keep it from running", e.Place, e.Ms)
			}
		}
	}
	hasFlip := slices.ContainsFunc(r.Order.Scenario.Faults, func(f world.ScheduledFault) bool { return f.What == "flip" })
	if isSafe := r.Order.Bug == "" && r.Order.Fsync == "" && !hasFlip; isSafe && !r.Story.Verdict.Legal {
		t.Errorf("the run has the default settings, but the verdict %+v", r.Story.Verdict)
	}
	if t.Failed() || testing.Verbose() {
		order, _ := json.Marshal(r.Order)
		t.Logf("%s\n%s", order, r.Transcript())
	}
}

// These are scripts whose stories need particular captions, in addition to true ones.
func TestStory_TellsWhatAStudentExpects(t *testing.T) {
	kill := func(node string, atMs, forMs int64) world.ScheduledFault {
		return world.ScheduledFault{What: "kill", Node: node, AtMs: atMs, ForMs: forMs}
	}
	for _, c := range []struct {
		script string
		faults []world.ScheduledFault
		want   []string // in this order
	}{
		{"Ana 200 get k local @3", []world.ScheduledFault{kill("1", 100, 0), kill("2", 100, 0)},
			[]string{"on nodes 1 and 2 is killed", "Ana sees **nothing**. The key has no value"}},
		{"Ana 20 get k", []world.ScheduledFault{kill("2", 100, 500), kill("2", 300, 900)},
			[]string{"node 2 is killed", "another one keeps it down", "Node 2 starts again", "**rejoins**"}},
		{"Ana 20 get k\nAna 30 get k", []world.ScheduledFault{kill("all", 0, 0)},
			[]string{"all nodes", "Ana reads “k”", "Ana is still waiting", "can start its remaining operation"}},
		{"Ana 20 incr likes x5/20\nBen 1000 get likes", nil,
			[]string{"All 5 of Ana's requests have succeeded. The last result was **5**", "Ben sees **5**."}},
		{"Ana 20 incr likes x50/20\nBen 110 get likes", nil, []string{"Ben sees **5**.", "All 50"}},
		{"Ana 20 put k failed\nAna 40 get k\nAna 60 incr k\nAna 80 incr k x2", nil,
			[]string{"Ana sees **failed**.", "**not a number**", "**not a number**", "0 of Ana's 2 requests"}},
		{"Ana 20 put colour #ff0000\nBen 40 get colour", nil, []string{"Ben sees **#ff0000**."}},
		{"Ana 20 lock l\nBen 40 lock l\nBen 60 put k v x2", nil,
			[]string{"Ben **does not get the lock**", "**skips** its 2 remaining operations"}},
		{"Ana 20 put k v\nAna 40 delete k\nAna 60 swap k w", nil, []string{"**done**", "**done**", "**done**"}},
	} {
		r := simulator.Observe(t, &lab.Order{Seed: 7, Nodes: 3, Script: c.script, Scenario: &world.Scenario{Faults: c.faults}})
		rest := r.Transcript()
		for _, want := range c.want {
			var found bool
			if _, rest, found = strings.Cut(rest, want); !found {
				t.Errorf("the story of %q does not continue with %q", c.script, want)
			}
		}
		checkRun(t, r)
	}
}
