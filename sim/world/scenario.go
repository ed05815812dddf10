package world

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// Scenario lists the operations and faults of a run with their times. They replace the random ones.
// The seed still decides how long messages and disk operations take. Times are in ms, and begin
// when the cluster is complete. It has one partition with a replica on each node, and node 1 leads.
// The winner of an election stays the leader: there are no transfers to the preferred replica.
//
// A run with a scenario continues after a broken promise, so that its events also show the
// consequences. The checks see only what happens until its end: nothing is healed or read afterwards.
type Scenario struct {
	Clients [][]Step         `json:"clients"`
	Faults  []ScheduledFault `json:"faults,omitempty"`
	EndMs   int64            `json:"endMs"`
	// NoRetry: a client does not retry a write without an answer. It reports an unknown outcome.
	NoRetry bool `json:"noRetry,omitempty"`
	// Accounts are none, or two keys with their first values. With them, the cluster has three
	// partitions. Partition n has account n, and node n+1 leads it.
	Accounts []Account `json:"accounts,omitempty"`

	// Package lab has fields of its own for these in its links.
	Spares int    `json:"-"` // machines that may join later
	Fsync  string `json:"-"` // always (the default), everysec or never
}

// Account is a key with a number.
type Account struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// Partitions returns the number of partitions that the scenario needs.
func (sc *Scenario) Partitions() int { return 1 + len(sc.Accounts) }

// Step is one operation of a client. It begins at its time, or later if the operation before it has not ended.
type Step struct {
	AtMs  int64         `json:"at"`
	Do    string        `json:"do"` // one of Operations
	Key   string        `json:"key"`
	Value string        `json:"value,omitempty"`
	Level history.Level `json:"level,omitempty"` // get
	AgeMs int64         `json:"age,omitempty"`   // get with level bounded: maximum age of the value; 0: 1 s

	// first node to ask: a number, "leader" or "follower"; "": the client chooses
	Node string `json:"node,omitempty"`

	TTLMs  int64 `json:"ttl,omitempty"`   // lock: its duration; 0: 1 s
	Times  int   `json:"times,omitempty"` // number of repetitions; 0: once
	EachMs int64 `json:"each,omitempty"`  // minimum time between the starts of two repetitions
}

// ScheduledFault is a fault of a scenario. It begins at a given time and ends after a given duration.
type ScheduledFault struct {
	AtMs int64 `json:"at"`

	// The fault begins when a node uses a new list of voters for the first time after AtMs.
	Swap bool `json:"swap,omitempty"`
	// The fault "link" begins when a coordinator is about to send its first FINISH after AtMs. It has no end.
	Finish bool `json:"finish,omitempty"`

	ForMs int64  `json:"for,omitempty"`  // 0: until the end of the scenario
	What  string `json:"what"`           // one of FaultKinds
	Node  string `json:"node,omitempty"` // a number, "leader", "follower" or "all"
	Peer  string `json:"peer,omitempty"` // link: the other node; split: the node on the same side

	// flip: a text in the node's log; the fault flips the lowest bit of its last byte
	Text string `json:"text,omitempty"`
}

// NoFlip is part of a line of Result.Broken if the fault "flip" did not find its text. The reason follows.
const NoFlip = "no bit flips: "

// ClientTimeout is how long a client of a scenario waits for an answer before its connection is reset.
const ClientTimeout = 400 * time.Millisecond

// placeOf returns the number of the node that a name means, or 0. The roles are those at the beginning.
func placeOf(name string) int {
	switch name {
	case "leader":
		return 1
	case "follower":
		return 2
	}
	i, _ := strconv.Atoi(name)
	return i
}

// Script returns the operations of a client. A Step with repetitions becomes several.
func (sc *Scenario) Script(client int) (all []Step) {
	for _, st := range sc.Clients[client] {
		for range max(st.Times, 1) {
			all = append(all, st)
			st.AtMs += st.EachMs
		}
	}
	return all
}

// FaultKinds returns the kinds of faults that a scenario can have.
func FaultKinds() []string {
	return []string{
		"replies", "requests", // between a node and all clients, in one direction
		"link", "isolate", "split", // between nodes, in both directions
		"power", "kill", "pause", "stall", "flip", // of a node
		"join", "remove", // commands of an operator; they have no end
	}
}

// Operations returns the operations that a Step can have. "swap" is a put with the condition that
// the entry still has the version that the client saw last. "lock" is a put with the condition that
// the key does not exist. "transfer" moves Value from the first account to the second, and "balances"
// reads both.
func Operations() []string {
	return []string{"get", "put", "incr", "delete", "swap", "lock", "transfer", "balances"}
}

// Reads reports whether the step changes nothing.
func (st *Step) Reads() bool { return st.Do == "get" || st.Do == "balances" }

// usesAccounts reports whether the step uses both accounts.
func (st *Step) usesAccounts() bool { return st.Do == "transfer" || st.Do == "balances" }

func (sc *Scenario) checkAccounts(nodes int) error {
	if len(sc.Accounts) == 0 {
		return nil
	}
	if len(sc.Accounts) != 2 || nodes < sc.Partitions() {
		return errors.New("a scenario with accounts needs two of them, and three nodes")
	}
	for i, account := range sc.Accounts {
		if int(ring.Slot([]byte(account.Key)))*sc.Partitions()/ring.Slots != i+1 {
			return fmt.Errorf("the account %q is not in partition %d", account.Key, i+1)
		}
	}
	return nil
}

// Check returns an error if the scenario is not valid for this number of nodes.
func (sc *Scenario) Check(nodes int) error {
	if !slices.Contains([]string{"", "always", "everysec", "never"}, sc.Fsync) {
		return fmt.Errorf("%q is no policy for fsync: always, everysec or never", sc.Fsync)
	}
	machines := nodes + sc.Spares
	for _, st := range slices.Concat(sc.Clients...) {
		if err := st.check(machines, sc.Accounts); err != nil {
			return err
		}
	}
	for _, f := range sc.Faults {
		if err := f.check(machines); err != nil {
			return err
		}
	}
	return sc.checkAccounts(nodes)
}

// isNode reports whether a name means one of this many machines.
func isNode(name string, machines int) bool { return placeOf(name) >= 1 && placeOf(name) <= machines }

func (st *Step) check(machines int, accounts []Account) error {
	switch {
	case !slices.Contains(Operations(), st.Do):
		return fmt.Errorf("%q is no operation: %v", st.Do, Operations())
	case st.usesAccounts() && len(accounts) == 0:
		return fmt.Errorf("the operation %q needs accounts", st.Do)
	case st.Node != "" && !isNode(st.Node, machines):
		return fmt.Errorf("there is no node %q", st.Node)
	case min(st.AtMs, st.EachMs, st.AgeMs) < 0:
		return fmt.Errorf("the operation %q of %q has a negative time", st.Do, st.Key)
	}
	return nil
}

func (f *ScheduledFault) check(machines int) error {
	hasPeer := f.What == "link" || f.What == "split" || f.Peer != ""
	switch {
	case !slices.Contains(FaultKinds(), f.What):
		return fmt.Errorf("%q is no fault: %v", f.What, FaultKinds())
	case f.AtMs < 0 || f.ForMs < 0:
		return fmt.Errorf("the fault %q begins before 0 ms, or ends before it begins", f.What)
	case f.Finish && (f.What != "link" || f.ForMs != 0):
		return errors.New("only the fault link, without an end, can wait for a FINISH")
	case f.Node != "all" && !isNode(f.Node, machines):
		return fmt.Errorf("the fault %q at %d ms: there is no node %q, only 1 to %d", f.What, f.AtMs, f.Node, machines)
	case hasPeer && !isNode(f.Peer, machines):
		return fmt.Errorf("the fault %q at %d ms needs a second node, from 1 to %d", f.What, f.AtMs, machines)
	}
	return nil
}
