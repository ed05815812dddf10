package lab

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/sim/world"
)

// This file narrates membership changes. The narrator turns a simulated cluster run into a story,
// which is a sequence diagram with one lane per node, accompanied by captions. It uses two methods
// to do so:
//   - t.markAt(offset, node, style, label, minor) puts a labeled mark on a node's lane. The offset
//     is relative to the current time, and a minor mark is hidden by default.
//   - t.step(tone, code, format, args...) adds a caption. The tone is "good", "odd", "bad" or
//     empty, and code names the VegaDB function that caused the event.

// onMembers narrates a change to the Raft group's membership. It marks each node that gained or
// lost its vote, and adds a sentence for the stage that the change has reached. m.Outgoing is
// non-empty during a joint configuration, in which both the old and the new voters must agree.
func (t *narrator) onMembers(m world.Members) {
	// A cluster runs several Raft groups, but a story follows only one.
	if m.Group != t.group {
		return
	}
	old := t.members
	t.members = m
	changes := 0
	for i := 1; i <= t.story.Nodes; i++ {
		switch isVoter, wasVoter := slices.Contains(m.Voters, i), slices.Contains(old.Voters, i); {
		case isVoter && !wasVoter:
			// "leads" and "odd" select the style of the mark in the diagram. They do not imply
			// leadership.
			t.markAt(0, i, "leads", "has a vote", false)
			changes++
		case wasVoter && !isVoter:
			t.markAt(0, i, "odd", "no vote", false)
			changes++
		}
	}
	const code = "reconfig.Mover.Drive"
	switch voters, before := nodeList(m.Voters), nodeList(old.Voters); {
	case len(m.Outgoing) > 0:
		t.step("odd", code,
			"The change starts. Until it is complete, each decision needs **two majorities**: a majority "+
				"of %s, and a majority of %s.",
			before, voters)
	case len(old.Outgoing) > 0:
		t.step("good", code, "The change is complete. From now on, the voters are **%s**.", voters)
	case changes == 1, len(old.Voters) == 0:
		t.step("", code, "From now on, the voters are **%s**.", voters)
	// Changing several voters without a joint configuration is unsafe.
	case changes > 1:
		t.step("bad", code, "In a single step, the voters change from %[2]s to **%[1]s**.", voters, before)
		// Save an explanation for the verdict that does not require knowing the simulator's notation.
		t.unsafeVoterChange = fmt.Sprintf("a majority of the new voters (%s) and a majority of the old voters (%s) "+
			"need not have a node in common",
			voters, before)
	case len(m.Learners) > len(old.Learners):
		t.step("", code, "The new node becomes a **learner**: it receives a copy of the data, but cannot vote yet.")
	}
}

// nodeList formats node numbers for a sentence, as in "nodes 1, 2 and 3".
func nodeList(nodes []int) string {
	return choose(len(nodes) < 2, "node ", "nodes ") + enumerate(nodes)
}

// enumerate formats numbers as an English list, as in "1, 2 and 3".
func enumerate(numbers []int) string {
	words := strings.Fields(strings.Trim(fmt.Sprint(numbers), "[]"))
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:len(words)-1], ", ") + " and " + words[len(words)-1]
}
