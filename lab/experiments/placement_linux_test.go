//go:build simulator || long

package experiments

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/lab"
)

// This file checks the sentences about placement; package labtest checks all others.
// Each sentence is matched against the patterns in sentenceChecks, and the associated function then
// looks for evidence in the run's diagram, using the queries in run_test.go.

// sentence is one sentence of a story, together with its time in milliseconds and the groups that a
// pattern captured in it. By convention, group 1 names the node or person that the sentence is
// about.
type sentence struct {
	run
	at     float64
	groups []string
}

// who returns the lane of the node or person named by the given capture group.
func (s sentence) who(group int) int { return s.lane(s.groups[group]) }
func (s sentence) now() period       { return around(s.at) }

// noCheck accepts a purely explanatory sentence, which asserts nothing about the run.
func noCheck(sentence) bool { return true }

// sentenceChecks maps a pattern for each sentence that can appear in an experiment's story to a
// function that checks the sentence against the run. A pattern must match a whole sentence, with
// Markdown removed.
var sentenceChecks = map[string]func(s sentence) bool{
	`A hash maps each key to one of (\d+) partitions`: func(s sentence) bool {
		return len(s.Ring.Owners) == number(s.groups[1])
	},
	`Each node has four points on the ring, .*`: func(s sentence) bool { return len(s.Ring.Points) == 4*s.Nodes },
	`A partition belongs to the next point clockwise`: func(s sentence) bool {
		for i, owner := range s.Ring.Owners {
			if s.clockwise(i, s.Nodes-1) != owner {
				return false
			}
		}
		return true
	},
	`It adds four points of its own, and takes over the partitions just before them`: func(s sentence) bool {
		for i := range s.Ring.Owners {
			if s.sent(anyone, s.Nodes, fmt.Sprint("partition ", i+1), always) != (s.clockwise(i, s.Nodes) == s.Nodes) {
				return false
			}
		}
		return true
	},
	`The nodes take turns: .*`: func(s sentence) bool { return s.Ring.Owners[0] == 1 && s.Ring.Owners[1] == 2 },
	`The nodes hold (.*) partitions`: func(s sentence) bool {
		// Turn "4, 4 and 4" into "[4 4 4]", which is how fmt prints the slice of actual shares.
		list := strings.NewReplacer(",", "", " and", "").Replace(s.groups[1])
		return "["+list+"]" == fmt.Sprint(s.shares(len(strings.Fields(list)), s.at))
	},
	`Node (\d) joins`: func(s sentence) bool { return s.who(1) == s.Nodes && s.now().has(s.Ring.JoinMs) },
	`It takes partitions from the nodes that have the most, until the shares are even`: func(s sentence) bool {
		return isBalanced(s.run)
	},
	`Partition (\d+) moves from node (\d) to node (\d), with all its keys`: func(s sentence) bool {
		return s.Ring.Owners[number(s.groups[1])-1] == s.who(2) &&
			s.sent(s.who(2), s.who(3), "partition "+s.groups[1], s.now())
	},
	`In total, (\d+) of 12 partitions moved`: func(s sentence) bool { return len(s.Arrows) == number(s.groups[1]) },

	// These sentences only elaborate on a sentence that is checked above.
	`VegaDB starts with a ring .*|With one more node in the rotation, .*`: noCheck,
}

// clockwise returns the node that owns the first point after the partition on the ring. It
// considers only the nodes numbered 1 through nodes.
func (r run) clockwise(partition, nodes int) (node int) {
	nearest := 1.
	for _, p := range r.Ring.Points {
		// Positions are fractions of the circle. Adding 1 before the modulo turns the difference
		// into a clockwise distance.
		if distance := math.Mod(p.At-float64(partition)/float64(len(r.Ring.Owners))+1, 1); p.Node <= nodes &&
			distance < nearest {
			node = p.Node
			nearest = distance
		}
	}
	return node
}

// patterns holds the compiled form of each key of sentenceChecks.
var patterns = func() map[string]*regexp.Regexp {
	all := map[string]*regexp.Regexp{}
	for p := range sentenceChecks {
		all[p] = regexp.MustCompile("^(?:" + p + ")$")
	}
	return all
}()

var sentenceEnd = regexp.MustCompile(`(\?) |\.(?: |$)`)

// sentences splits text into sentences, and strips Markdown and final periods.
func sentences(text string) []string {
	text = strings.NewReplacer("**", "", "`", "").Replace(text)
	return strings.Split(strings.TrimSpace(sentenceEnd.ReplaceAllString(text, "$1\n")), "\n")
}

// checkSentences verifies each sentence of a step against the run. It returns false if a sentence
// matches no pattern in sentenceChecks.
func checkSentences(t *testing.T, r run, step lab.Step) bool {
	for _, text := range sentences(step.Text) {
		known := false
		for p, check := range sentenceChecks {
			groups := patterns[p].FindStringSubmatch(text)
			known = known || groups != nil
			if groups != nil && !check(sentence{r, step.At, groups}) {
				t.Errorf("at %.3f ms, the story says %q, but the run does not support it", step.At, text)
			}
		}
		if !known {
			return false
		}
	}
	return true
}
