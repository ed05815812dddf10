package world

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// A Scenario is a script of timed operations and faults that replaces the random ones. The seed
// still determines the latency of messages and disk operations. All times are in milliseconds,
// measured from the moment at which the cluster has fully formed.
//
// Unless Accounts is set, the cluster has one partition, with a replica on each node and node 1 as
// the initial leader. The winner of an election remains the leader, because leadership is not
// transferred back to the preferred replica.
//
// A run with a scenario continues after a guarantee has been violated, so that its events also show
// the consequences. The checks cover only what happens before EndMs: faults are not healed and keys
// are not read back afterwards.
type Scenario struct {
	Clients [][]Step         `json:"clients"`
	Faults  []ScheduledFault `json:"faults,omitempty"`
	EndMs   int64            `json:"endMs"`
	// If NoRetry is set, a client does not retry a write that receives no reply, and reports an
	// unknown outcome instead.
	NoRetry bool `json:"noRetry,omitempty"`
	// Accounts is either empty or holds two keys with their initial values. With accounts, the
	// cluster has three partitions. Account n (counting from 1) is stored in partition n, which is
	// led by node n+1.
	Accounts []Account `json:"accounts,omitempty"`

	// These fields are not encoded, because package lab stores them separately in its links.
	Spares int    `json:"-"` // number of additional machines that may join later
	Fsync  string `json:"-"` // always (the default), everysec or never
}

// An Account is a key that holds a number.
type Account struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// Partitions returns the number of partitions that the scenario needs.
func (sc *Scenario) Partitions() int { return 1 + len(sc.Accounts) }

// A Step is one client operation. It starts at AtMs, or when the client's previous operation
// completes if that is later.
type Step struct {
	AtMs  int64          `json:"at"`
	Do    string         `json:"do"` // one of Operations
	Key   string         `json:"key"`
	Value string         `json:"value,omitempty"`
	Level lincheck.Level `json:"level,omitempty"` // consistency level of a get
	AgeMs int64          `json:"age,omitempty"`   // maximum age for a bounded get; defaults to 1 s

	// Node is the node that the first attempt is sent to: a number, "leader" or "follower". If it
	// is empty, the client chooses.
	Node string `json:"node,omitempty"`

	TTLMs  int64 `json:"ttl,omitempty"`   // lifetime of a lock; defaults to 1 s
	Times  int   `json:"times,omitempty"` // how many times to run the step; defaults to 1
	EachMs int64 `json:"each,omitempty"`  // minimum interval between the starts of those runs
}

// A ScheduledFault is a fault in a scenario. It starts at AtMs and lasts for ForMs.
type ScheduledFault struct {
	AtMs int64 `json:"at"`

	// If Swap is set, the fault starts when a node first uses a new list of voters after AtMs.
	Swap bool `json:"swap,omitempty"`
	// If Finish is set, the fault starts when a coordinator is about to send its first FINISH after
	// AtMs, or when the voters change if that happens first. This is allowed only for a "link" fault
	// that never ends.
	Finish bool `json:"finish,omitempty"`

	ForMs int64  `json:"for,omitempty"`  // zero means until the end of the scenario
	What  string `json:"what"`           // one of FaultKinds
	Node  string `json:"node,omitempty"` // a number, "leader", "follower" or "all"
	Peer  string `json:"peer,omitempty"` // the other end of a "link", or a node on the same side of a "split"

	// Text is used by the "flip" fault, which searches for it in the node's log and flips the
	// lowest bit of its last byte.
	Text string `json:"text,omitempty"`
}

// NoFlip appears in a line of Result.Broken if a "flip" fault did not find its text. It is followed
// by the reason.
const NoFlip = "no bit flips: "

// ClientTimeout is how long a scenario's client waits for a reply before its connection is reset.
const ClientTimeout = 400 * time.Millisecond

// nodeNumber returns the number of the node that name refers to, or 0 if there is none. The names
// "leader" and "follower" refer to the roles at the start of the scenario.
func nodeNumber(name string) int {
	switch name {
	case "leader":
		return 1
	case "follower":
		return 2
	}
	i, _ := strconv.Atoi(name)
	return i
}

// Script returns the steps of the given client, with each repeated Step expanded into individual
// steps.
func (sc *Scenario) Script(client int) (all []Step) {
	for _, st := range sc.Clients[client] {
		for range max(st.Times, 1) {
			all = append(all, st)
			st.AtMs += st.EachMs
		}
	}
	return all
}

// FaultKinds returns the valid values of ScheduledFault.What.
func FaultKinds() []string {
	return []string{
		"replies", "requests", // between a node and all clients, in one direction
		"link", "isolate", "split", // between nodes, in both directions
		"power", "kill", "pause", "stall", "slow", "flip", // on a single node
		"join", "remove", // operator commands, which have no duration
	}
}

// Operations returns the valid values of Step.Do. Besides get, put, incr and delete, they are:
//
//   - "swap", a put that succeeds only if the key still has the version that the client last saw.
//   - "lock", a put that succeeds only if the key does not exist.
//   - "transfer", which moves Value from the first account to the second.
//   - "balances", which reads both accounts.
func Operations() []string {
	return []string{"get", "put", "incr", "delete", "swap", "lock", "transfer", "balances"}
}

// Reads reports whether the step is read-only.
func (st *Step) Reads() bool { return st.Do == "get" || st.Do == "balances" }

// usesAccounts reports whether the step uses both accounts.
func (st *Step) usesAccounts() bool { return st.Do == "transfer" || st.Do == "balances" }

func (sc *Scenario) checkAccounts(nodes int) error {
	if len(sc.Accounts) == 0 {
		return nil
	}
	if len(sc.Accounts) != 2 || nodes < sc.Partitions() {
		return errors.New("a scenario with accounts needs exactly two accounts and at least three nodes")
	}
	for i, account := range sc.Accounts {
		// The partitions divide the slots into equal ranges, so this computes the key's partition.
		if int(ring.Slot([]byte(account.Key)))*sc.Partitions()/ring.Slots != i+1 {
			return fmt.Errorf("the account %q is not in partition %d", account.Key, i+1)
		}
	}
	return nil
}

// Check returns an error if the scenario is not valid for a cluster with the given number of nodes.
func (sc *Scenario) Check(nodes int) error {
	if !slices.Contains([]string{"", "always", "everysec", "never"}, sc.Fsync) {
		return fmt.Errorf("unknown fsync policy %q; use always, everysec or never", sc.Fsync)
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

// isNode reports whether name refers to a node, given the number of machines.
func isNode(name string, machines int) bool {
	return nodeNumber(name) >= 1 && nodeNumber(name) <= machines
}

func (st *Step) check(machines int, accounts []Account) error {
	switch {
	case !slices.Contains(Operations(), st.Do):
		return fmt.Errorf("unknown operation %q; choose one of %v", st.Do, Operations())
	case st.usesAccounts() && len(accounts) == 0:
		return fmt.Errorf("the operation %q needs accounts", st.Do)
	case st.Node != "" && !isNode(st.Node, machines):
		return fmt.Errorf("there is no node %q", st.Node)
	case min(st.AtMs, st.EachMs, st.AgeMs) < 0:
		return fmt.Errorf("the operation %q on %q has a negative time", st.Do, st.Key)
	}
	return nil
}

func (f *ScheduledFault) check(machines int) error {
	hasPeer := f.What == "link" || f.What == "split" || f.Peer != ""
	switch {
	case !slices.Contains(FaultKinds(), f.What):
		return fmt.Errorf("unknown fault %q; choose one of %v", f.What, FaultKinds())
	case f.AtMs < 0 || f.ForMs < 0:
		return fmt.Errorf("the fault %q has a negative start time or duration", f.What)
	case f.Finish && (f.What != "link" || f.ForMs != 0):
		return errors.New("only a link fault without a duration can wait for a FINISH")
	case f.Node != "all" && !isNode(f.Node, machines):
		return fmt.Errorf("the fault %q at %d ms: there is no node %q, only 1 to %d", f.What, f.AtMs, f.Node, machines)
	case hasPeer && !isNode(f.Peer, machines):
		return fmt.Errorf("the fault %q at %d ms needs a second node, from 1 to %d", f.What, f.AtMs, machines)
	}
	return nil
}
