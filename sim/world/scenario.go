package world

import (
	"errors"
	"fmt"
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
//
// Faults may overlap. A machine, a disk or a network path recovers when the last fault that affects
// it ends. A client that does not get a lock skips its remaining steps.
//
// The simulator assumes that a scenario is valid. Package lab checks the scenarios that it builds.
type Scenario struct {
	Faults []ScheduledFault `json:"faults,omitempty"`
	EndMs  int64            `json:"endMs,omitempty"`
	// If NoRetry is set, a client does not retry a write that receives no reply, and reports an
	// unknown outcome instead.
	NoRetry bool `json:"noRetry,omitempty"`
	// Accounts is either empty or holds two keys with their initial values. With accounts, the
	// cluster has three partitions. Account n (counting from 1) is stored in partition n, which is
	// led by node n+1.
	Accounts []Account `json:"accounts,omitempty"`

	// These fields are not encoded, because package lab stores them separately in its links.
	Clients [][]Step `json:"-"`
	Spares  int      `json:"-"` // number of additional machines that may join later
	Fsync   string   `json:"-"` // always (the default), everysec or never
}

// An Account is a key that holds a number.
type Account struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// Partitions returns the number of partitions that the scenario needs.
func (sc *Scenario) Partitions() int { return 1 + len(sc.Accounts) }

// A Step is one client operation. It starts at AtMs, or when the client's previous operation
// completes if that is later. Besides get, put, incr and delete, the operations are:
//
//   - "swap", a put that succeeds only if the key still has the version that the client last saw.
//   - "lock", a put that succeeds only if the key does not exist.
//   - "transfer", which moves Value from the first account to the second.
//   - "balances", which reads both accounts.
type Step struct {
	AtMs  int64
	Do    string
	Key   string
	Value string
	Level lincheck.Level // consistency level of a get
	AgeMs int64          // maximum age for a bounded get; defaults to 1 s

	// Node is the node that the first attempt is sent to. If it is zero, the client chooses.
	Node int

	TTLMs  int64 // lifetime of a lock; defaults to 1 s
	Times  int   // how many times to run the step; defaults to 1
	EachMs int64 // minimum interval between the starts of those runs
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

	index int // position in Scenario.Faults; set during the run
}

// ClientTimeout is how long a scenario's client waits for a reply before its connection is reset.
const ClientTimeout = 400 * time.Millisecond

// NodeNumber returns the number of the node that name refers to, or 0 if there is none. The names
// "leader" and "follower" refer to the roles at the start of the scenario.
func NodeNumber(name string) int {
	switch name {
	case "leader":
		return 1
	case "follower":
		return 2
	}
	i, _ := strconv.Atoi(name)
	return i
}

// CountOperations returns the number of operations that steps perform, including repetitions.
func CountOperations(steps []Step) (n int) {
	for _, st := range steps {
		n += max(st.Times, 1)
	}
	return n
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

// Reads reports whether the step is read-only.
func (st *Step) Reads() bool { return st.Do == "get" || st.Do == "balances" }

// UsesAccounts reports whether the step uses both accounts.
func (st *Step) UsesAccounts() bool { return st.Do == "transfer" || st.Do == "balances" }

// CheckAccounts returns an error if the accounts do not fit a cluster with the given number of nodes.
func (sc *Scenario) CheckAccounts(nodes int) error {
	if len(sc.Accounts) == 0 {
		return nil
	}
	if len(sc.Accounts) != 2 || nodes < sc.Partitions() {
		return errors.New("a scenario with accounts needs exactly two accounts and at least three nodes")
	}
	for i, account := range sc.Accounts {
		if _, err := strconv.Atoi(account.Value); err != nil {
			return fmt.Errorf("the balance of the account %q is not a whole number", account.Key)
		}
		// The partitions divide the slots into equal ranges, so this computes the key's partition.
		if int(ring.Slot([]byte(account.Key)))*sc.Partitions()/ring.Slots != i+1 {
			return fmt.Errorf("the account %q is not in partition %d", account.Key, i+1)
		}
	}
	return nil
}
