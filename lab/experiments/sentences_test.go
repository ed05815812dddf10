package experiments

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/lab"
)

// This file checks that a story's narration is true. The narration is generated from a simulator
// run, and contains sentences such as "Node 2 has the votes of a majority". Each sentence is
// matched against the patterns in sentenceChecks, and the associated function then looks for
// evidence in the run's diagram, using the queries in run_test.go.

// sentence is one sentence of a story, together with its time in milliseconds and the groups that a
// pattern captured in it. By convention, group 1 names the node or person that the sentence is
// about.
type sentence struct {
	run
	at     float64
	groups []string
}

// who returns the lane of the node or person named by the given capture group.
func (s sentence) who(group int) int     { return s.lane(s.groups[group]) }
func (s sentence) now() period           { return around(s.at) }
func (s sentence) node() lab.State       { return s.card(s.who(1), s.at) }
func (s sentence) nodeBefore() lab.State { return s.card(s.who(1), s.at-2*instant) }
func (s sentence) term(group int) uint64 { return uint64(number(s.groups[group])) }

// waited reports whether ms matches the duration that a sentence quotes as figure and unit,
// allowing for rounding.
func (s sentence) waited(ms float64, figure, unit string) bool {
	n, _ := strconv.ParseFloat(figure, 64)
	if unit == "ms" {
		return math.Abs(ms-n) <= .5
	}
	return math.Abs(ms-n*1000) <= 50
}

// begins returns a check that a fault of the given kind starts at the time of the sentence, on the
// lane that the sentence names. If group 1 is not a node or a person, as in "(all) nodes", any lane
// matches.
func begins(what string) func(sentence) bool {
	return func(s sentence) bool {
		return slices.ContainsFunc(s.Spans, func(f *lab.Span) bool {
			return f.What == what && s.now().has(f.From) && (s.who(1) == anyone || f.Place == s.who(1))
		})
	}
}

// ends is like begins, but checks that the fault ends.
func ends(what string) func(sentence) bool {
	return func(s sentence) bool {
		return slices.ContainsFunc(s.Spans, func(f *lab.Span) bool {
			return f.What == what && s.now().has(f.To) && (s.who(1) == anyone || f.Place == s.who(1))
		})
	}
}

// noCheck accepts a purely explanatory sentence, which asserts nothing about the run.
func noCheck(sentence) bool { return true }

// sentenceChecks maps a pattern for each sentence that can appear in an experiment's story to a
// function that checks the sentence against the run. A pattern must match a whole sentence, with
// Markdown removed.
var sentenceChecks = map[string]func(s sentence) bool{
	// Faults.
	`The power fails on node (\d)`: func(s sentence) bool { return begins("power")(s) && s.node().Role == "down" },
	`The power fails on (all) nodes`: func(s sentence) bool {
		return begins("power")(s) && s.card(1, s.at).Role == "down" && s.card(s.Nodes, s.at).Role == "down"
	},
	`The link between node (\d) and node \d fails`:           begins("link"),
	`Node (\d) and node \d reconnect`:                        ends("link"),
	`Node (\d) is isolated from the other nodes`:             begins("isolate"),
	`Node (\d) can reach the other nodes again`:              ends("isolate"),
	`Node (\d) freezes, .*`:                                  begins("pause"),
	`Node (\d) resumes where it left off`:                    ends("pause"),
	`Node (\d) is stopped for a moment`:                      begins("flip"),
	`The network fails .*replies from node (\d) to .*`:       begins("replies"),
	`The network fails .*from clients to node (\d) .*`:       begins("requests"),
	`The network splits: node (\d) and node \d can reach .*`: begins("split"),
	`The network is (repaired): .*`:                          ends("split"),
	`(Ana) closes her laptop, .*`:                            begins("aside"),

	// Clients.
	`(Ana|Ben) (saves|opens|sets|wants|taps|looks|writes|reads|also notes|moves) .*`: func(s sentence) bool {
		// The sentence is added when the request is sent, which can be later than the call itself.
		return s.marked(s.who(1), "call", period{s.at - 400, s.at + instant})
	},
	`(?:The app asks|\w+'s app asks(?: another node:)?|\w+'s app sends the request again, to) node (\d)(.*)`: func(s sentence) bool {
		// "The leader" must be the one with the highest term. "The old leader" must still consider
		// itself the leader, although it has been replaced.
		leads := s.node().Role == "leader"
		newest := s.leader(s.at) == s.who(1)
		switch rest := s.groups[2]; {
		case strings.HasPrefix(rest, ", the leader") && !newest,
			strings.HasPrefix(rest, ", the old leader") && (!leads || newest):
			return false
		}
		return s.sent(anyone, s.who(1), "", s.now())
	},
	`The request carries the sequence number (#\d+)`: func(s sentence) bool {
		return slices.ContainsFunc(s.arrows(anyone, anyone, "", s.now()),
			func(a *lab.Arrow) bool { return strings.HasSuffix(a.Text, s.groups[1]) })
	},
	`The request is lost in transit`: func(s sentence) bool { return s.lost(ana, anyone, "", s.now()) },
	`Node (\d) never receives it`:    func(s sentence) bool { return !s.arrived(ana, s.who(1), "", s.now()) },
	`The reply “(.*)” is lost`:       func(s sentence) bool { return s.lost(anyone, anyone, s.groups[1], s.now()) },
	`The cluster has applied the write, but (\w+) does not know that`: func(s sentence) bool {
		return s.marked(anyone, "commit", period{s.at - 1, s.at}) && s.lost(anyone, s.who(1), "", s.now())
	},
	`(Ana|Ben)'s app (?:cannot tell|has waited for 0.4 seconds)`: func(s sentence) bool {
		return s.marked(s.who(1), "timeout", s.now())
	},
	`Node (\d) (?:does not reply|has not replied for 0.4 seconds, .*)`: func(s sentence) bool {
		recently := period{s.at - 400, s.at}
		return !s.arrived(s.who(1), ana, "", recently) && !s.arrived(s.who(1), ben, "", recently)
	},
	`Node (\d) is not the leader, or cannot confirm that it is`: func(s sentence) bool {
		return s.arrived(s.who(1), anyone, "not me", s.now())
	},
	`The app gives up, and tells (\w+) that the outcome is (unknown)`:     wasTold,
	`(\w+)'s app (?:receives the reply:|is told that the write was) (.*)`: wasTold,
	`(\w+) sees (.*?)(?:, which is a stale value)?`: func(s sentence) bool {
		return wasTold(s) && (!strings.HasSuffix(s.groups[0], "a stale value") || s.written(s.groups[2]))
	},
	`The saved data is missing`:       func(s sentence) bool { return s.hadOutcome("Ana", "put", "done") },
	`No client ever wrote that value`: func(s sentence) bool { return !s.written(s.lastRead().Value) },
	`(\w+) acquires the lock`:         func(s sentence) bool { return s.hadOutcome(s.groups[1], "lock", "done") },
	`(\w+) does not get the lock, .*`: func(s sentence) bool { return s.hadOutcome(s.groups[1], "lock", "refused") },
	`(\w+) is still waiting`: func(s sentence) bool {
		return s.hadOutcome(s.groups[1], "get", "no reply") || s.hadOutcome(s.groups[1], "incr", "no reply")
	},
	`All (\d+) requests have succeeded`: func(s sentence) bool {
		return len(s.Answers) >= number(s.groups[1]) && !s.hadOutcome("Ana", "incr", "unknown")
	},
	`The longest that Ana had to wait for a reply was ([\d.]+) (m?s)`: func(s sentence) bool {
		return slices.ContainsFunc(s.Answers, func(a lab.Answer) bool { return s.waited(a.Ms, s.groups[1], s.groups[2]) })
	},
	`Ana had to wait ([\d.]+) seconds for this reply`: func(s sentence) bool {
		return slices.ContainsFunc(s.Answers, func(a lab.Answer) bool { return s.waited(a.Ms, s.groups[1], "s") })
	},

	// Replication.
	`Node (\d) appends “(.*)” to its log, .*`: func(s sentence) bool {
		return s.node().Role == "leader" && s.hasEntry(s.who(1), s.groups[2], s.at)
	},
	`Two of three nodes have it (on disk|in memory)`: func(s sentence) bool {
		kind := map[string]string{"on disk": "disk", "in memory": "entry"}[s.groups[1]]
		return len(s.marks(anyone, kind, period{s.at - 10, s.at + instant})) >= 2
	},
	`That is a majority, so the write is committed`: func(s sentence) bool {
		return s.marked(s.leader(s.at), "commit", s.now())
	},
	`Node (\d) applies (?:it|a write that was in its log .* leader): \w+ = (.*)`: func(s sentence) bool {
		return s.node().Value == s.groups[2] && s.nodeBefore().Value != s.groups[2]
	},
	`It (?:changes nothing, and )?sends the (?:same )?reply(?: again)?`: func(s sentence) bool {
		return s.sent(s.leader(s.at), ana, "", period{s.at, s.at + 1})
	},
	`Node (\d) finds #\d+ in its list of completed requests`: func(s sentence) bool {
		return s.node().Value == s.nodeBefore().Value
	},
	`Before it replies, node (\d) asks the others whether it is still the leader, .*`: func(s sentence) bool {
		return s.node().Role == "leader" && s.sent(s.who(1), anyone, "still leader?", s.now())
	},
	`Node (\d) receives the (\d+) writes that it missed`: func(s sentence) bool {
		return number(s.card(s.who(1), end).Value)-number(s.nodeBefore().Value) >= number(s.groups[2])
	},

	// Elections.
	`Node (\d) has not heard from a leader for a while`: func(s sentence) bool {
		return s.sent(s.who(1), anyone, "", s.now()) && s.nodeBefore().Role != "leader"
	},
	`Before it starts an election, it asks: (would you vote for me\?)`: func(s sentence) bool {
		return s.sent(anyone, anyone, s.groups[1], s.now())
	},
	`A majority would vote for it`: func(s sentence) bool {
		return s.arrived(anyone, anyone, "yes", period{s.at - 100, s.at})
	},
	`It starts term (\d+) and requests votes`: func(s sentence) bool {
		return s.sent(anyone, anyone, "vote for me in term "+s.groups[1], s.now())
	},
	`Node (\d) has not won, so it starts term (\d+)`: func(s sentence) bool {
		return s.nodeBefore().Role != "leader" && s.sent(s.who(1), anyone, "vote for me in term "+s.groups[2], s.now())
	},
	`Each further attempt increments its term`: noCheck,
	`Node (\d) has the votes of a majority`: func(s sentence) bool {
		return s.arrived(anyone, s.who(1), "yes", until(s.at))
	},
	`It becomes the leader for term (\d+)`: func(s sentence) bool {
		return s.card(s.leader(s.at), s.at).Term == s.term(1)
	},
	`Node (\d) sees a newer term, (\d+), and steps down`: func(s sentence) bool {
		return s.stepsDown() && s.node().Term == s.term(2)
	},
	`Node (\d) has not heard from a majority for a while`: sentence.stepsDown,
	`Node (\d) learns that it is no longer a member, .*`:  sentence.stepsDown,

	// Slow nodes.
	`Saving to disk now takes 0.1 seconds on (?:node )?(\d|all)(?: nodes)?`: begins("slow"),
	`Node (\d) finds that it is much slower than its peers, and is held back from leading`: func(s sentence) bool {
		return s.marked(s.who(1), "odd", s.now()) && slices.ContainsFunc(s.Spans, func(f *lab.Span) bool {
			return f.What == "slow" && f.Place == s.who(1)
		})
	},
	`Node (\d) transfers leadership to node (\d)`: func(s sentence) bool {
		return s.sent(s.who(1), s.who(2), "take over", s.now())
	},
	`(?:This time, Ana waits|The last reply took) ([\d.]+) (m?s)`: func(s sentence) bool {
		return slices.ContainsFunc(s.Answers, func(a lab.Answer) bool { return s.waited(a.Ms, s.groups[1], s.groups[2]) })
	},

	// Transactions.
	`Node (\d) is the coordinator`: func(s sentence) bool { return s.node().About == "coordinator" },
	`It runs the transfer on copies .*, and sends each partition its half in a PREPARE message`: func(s sentence) bool {
		return s.sent(1, 2, "PREPARE", s.now()) && s.sent(1, 3, "PREPARE", s.now())
	},
	`The (PREPARE|FINISH) for node (\d) is lost`: func(s sentence) bool {
		return s.lost(1, s.who(2), s.groups[1], s.now())
	},
	`Node (\d) has PREPARE in its log`: func(s sentence) bool {
		return s.hasEntry(s.who(1), "PREPARE", s.at)
	},
	`It locks (\w+) and votes yes, but does not change the balance yet`: func(s sentence) bool {
		node := accountNode[s.groups[1]]
		return s.locked(node, s.at) && s.card(node, s.at).Value == s.card(node, 0).Value && s.sent(node, 1, "yes", s.now())
	},
	`Both partitions have voted yes, so the transfer is committed`: func(s sentence) bool { return bothVoted(s.run) },
	`Node (\d) sends FINISH to both`: func(s sentence) bool {
		return s.sent(s.who(1), 2, "FINISH", s.now()) && s.sent(s.who(1), 3, "FINISH", s.now())
	},
	`Node (\d) (applies|drops) its half and releases the lock: (\w+) = (\d+)`: func(s sentence) bool {
		changed := s.node().Value != s.nodeBefore().Value
		return s.who(1) == accountNode[s.groups[3]] && s.node().Value == s.groups[4] &&
			changed == (s.groups[2] == "applies") && !s.locked(s.who(1), s.at)
	},
	`Node (\d) has won the election in partition 0, so it is the new coordinator`: func(s sentence) bool {
		return s.marked(s.who(1), "leads", s.now()) && strings.HasPrefix(s.node().About, "coordinator")
	},
	`It sends FENCE to each partition to find out how far the transfer got`: func(s sentence) bool {
		return len(s.marks(anyone, "asked", since(s.at))) == 2 && s.sent(s.leader(s.at), anyone, "FENCE", since(s.at))
	},
	`Node (\d) will now reject the old coordinator`: func(s sentence) bool {
		return s.hasEntry(s.who(1), "FENCE", s.at)
	},
	`It reports the transfer's status for (\w+): (.*)`: func(s sentence) bool {
		node := accountNode[s.groups[1]]
		coordinator := s.leader(s.at)
		changed := s.card(node, s.at).Value != s.card(node, 0).Value
		return s.groups[2] == choose(s.locked(node, s.at), "prepared", choose(changed, "applied", "never seen")) &&
			(node == coordinator || s.sent(node, coordinator, s.groups[2], s.now()))
	},
	`The new coordinator decides to (commit|abort)`: func(s sentence) bool {
		node := s.marks(anyone, "value", s.now())[0].Place
		return (s.card(node, s.at).Value != s.card(node, 0).Value) == (s.groups[1] == "commit")
	},

	// Membership changes.
	// In the following checks, a "leads" mark on node 4 means that it gained a vote, and an "odd"
	// mark on node 3 means that it lost its vote.
	`The operator removes node (3) from the cluster`: func(s sentence) bool { return s.node().Role != "spare" },
	`The new node becomes a learner: .*`: func(s sentence) bool {
		return !s.marked(4, "leads", until(s.at))
	},
	`(In a single step, the voters change from .* to nodes 1, 2 and 4|The change starts)`: func(s sentence) bool {
		return s.marked(4, "leads", s.now()) && (s.order.Bug == "") == (s.groups[1] == "The change starts")
	},
	`From now on, the voters are nodes 1, 2 and 4`: func(s sentence) bool { return s.marked(3, "odd", until(s.at)) },

	// Restarts and snapshots.
	`Node (\d) starts(?: again|, too)`: func(s sentence) bool {
		return s.marked(s.who(1), "start", period{s.at - 100, s.at + 100})
	},
	`It loads (its newest snapshot|.* initial snapshot), and then replays \d+ \w+ from its log`: func(s sentence) bool {
		starts := s.marks(anyone, "start", until(s.at))
		return s.marked(starts[len(starts)-1].Place, "snap", until(s.at)) == (s.groups[1] == "its newest snapshot")
	},
	`Node (\d) writes a snapshot.*`: func(s sentence) bool { return s.marked(s.who(1), "snap", s.now()) },
	`Node (\d) (?:fails to start|detects a fatal error and stops)`: func(s sentence) bool {
		return s.marked(s.who(1), "down", s.now()) && s.card(s.who(1), end).Role == "down"
	},
	`Node (\d) detects that the leader is missing some of its committed entries`: func(s sentence) bool {
		return s.marked(s.who(1), "down", s.now())
	},
	`It halts, but keeps its files`: func(s sentence) bool {
		halted := s.marks(anyone, "down", s.now())[0].Place
		return s.card(halted, end).Value == s.card(halted, s.at).Value
	},

	// Placement.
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
	`Clients can still reach it|While it is down, .*|Her app is suspended .*|No reply arrives.*`: noCheck,
	`Was the request lost, or the reply\?|It rejects the request|It steps down, because .*`:      noCheck,
	`Until it is complete, .*|The change is complete|It reports: .*`:                             noCheck,
	`Its memory is empty, .*|It no longer needs the log .*|Each node does this when .*`:          noCheck,
	`VegaDB starts with a ring .*|With one more node in the rotation, .*`:                        noCheck,
}

// accountNode maps each account to the node that leads its partition.
var accountNode = map[string]int{"savings": 2, "checking": 3}

// locked reports whether a node's card shows its account as locked at the given time.
func (r run) locked(node int, at float64) bool {
	return strings.HasSuffix(r.card(node, at).About, "locked")
}

// bothVoted reports whether the coordinator, node 1, received yes votes that both participants sent
// within the first 35 ms.
func bothVoted(r run) bool {
	return r.arrived(2, 1, "yes", until(35)) && r.arrived(3, 1, "yes", until(35))
}

// wasTold reports whether the person in group 1 received the result in group 2 at the time of the
// sentence.
func wasTold(s sentence) bool { return s.gotResult(s.who(1), s.groups[2], s.at) }

func (s sentence) stepsDown() bool {
	return s.nodeBefore().Role == "leader" && s.node().Role != "leader"
}

// written reports whether any client in the scenario writes value.
func (r run) written(value string) bool {
	for _, st := range slices.Concat(r.order.Scenario.Clients...) {
		if st.Value == value {
			return true
		}
	}
	return false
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

// checkSentences verifies each sentence of the story against the run. A sentence that matches no
// pattern in sentenceChecks is an error, which forces every new sentence to come with a check.
func checkSentences(t *testing.T, r run) {
	for _, step := range r.Steps {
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
				t.Errorf("no pattern in sentenceChecks matches the sentence %q", text)
			}
		}
	}
}

// checkPicture checks that the node cards and the arrows do not contradict each other.
func checkPicture(t *testing.T, r run) {
	for _, a := range r.arrows(anyone, anyone, "still leader?", always) {
		if r.card(a.From, a.SentAt).Role != "leader" {
			t.Errorf("at %.3f ms, node %d sends a leadership check, but its card does not show it as the leader",
				a.SentAt, a.From)
		}
	}
	for _, c := range r.States {
		// A card that shows a value must also show a log entry or a snapshot as its source.
		// Placement runs and cards with a transaction role are exempt. So are runs with spare
		// nodes, because a new node receives its values without their log entries.
		if r.Ring == nil && r.order.Spares == 0 && c.About == "" && c.Value != r.order.Nothing && len(c.Log) == 0 && c.Snapshot == 0 {
			t.Errorf("at %.3f ms, the card of node %d shows the value %q, but an empty log", c.At, c.Node, c.Value)
		}
	}
}
