package txn

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// GroupOf returns the group that stores a key, which must not be empty. The keys "a" and "d" are in group 1,
// "b" is in group 2, and "c" is in group 3.
func GroupOf(key string) int { return 1 + int(key[0]-'a')%3 }

// Transaction describes work that a client wants to execute atomically.
type Transaction struct {
	ID   int      // positive and never reused
	Keys []string // the keys to read: at least one, without duplicates

	// Compute takes the values of all Keys, and returns the new values of those that the transaction writes.
	// It may write any subset of Keys, but no other key. If it writes none, the result may be nil. A new value may
	// be "", which is a write like any other. Compute has no side effects.
	Compute func(values map[string]string) (writes map[string]string)
}

// Participants returns the groups that store the transaction's keys, in ascending order.
func (t Transaction) Participants() []int {
	var groups []int
	for _, key := range t.Keys {
		groups = append(groups, GroupOf(key))
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// Outcome is the result of a transaction.
type Outcome int

// The possible outcomes.
const (
	Undecided Outcome = iota
	Committed
	Aborted
)

// Kind identifies the type of an operation.
type Kind int

// The operation kinds. The simulator sends Timeout, and your drivers send the others.
const (
	Read    Kind = iota + 1 // returns a key's value and version
	Prepare                 // asks a participant to validate and lock its keys, and to vote
	Decide                  // proposes an outcome to the first participant and returns the stored outcome
	Finish                  // makes a participant apply or discard its writes, and release its locks
	Timeout                 // notifies a participant that a transaction has held its locks for a long time
)

// Op is an operation in the log of a group.
type Op struct {
	Kind Kind
	Txn  int // the transaction's ID, for all kinds

	Key string // for Read

	// These fields are for Prepare. The maps contain only the keys of the group that receives it.
	Versions     map[string]int    // the version that was read, for every key, whether it is written or not
	Writes       map[string]string // the new value of each key that is written
	Participants []int             // all participants, in ascending order

	Outcome Outcome // for Decide and Finish: Committed or Aborted
}

// Status describes how a group handled an operation.
type Status int

// The reply statuses.
const (
	OK      Status = iota + 1
	Locked         // for Read: the key is locked, so the reply has no value
	Yes            // for Prepare: the group promises that it can commit
	No             // for Prepare: the group has not prepared the transaction
	InDoubt        // for Timeout: the group has voted Yes, and is still waiting for Finish
)

// Reply is the result of an operation.
type Reply struct {
	Status       Status
	Value        string  // for Read; "" if the key has never been written
	Version      int     // for Read
	Outcome      Outcome // for Decide
	Participants []int   // for InDoubt; copied from the Prepare
}

// The remaining methods are used by the simulator.

// Clone returns an exact copy that shares no memory with the original.
func (op Op) Clone() Op {
	op.Versions = maps.Clone(op.Versions)
	op.Writes = maps.Clone(op.Writes)
	op.Participants = slices.Clone(op.Participants)
	return op
}

// Clone returns an exact copy that shares no memory with the original.
func (r Reply) Clone() Reply {
	r.Participants = slices.Clone(r.Participants)
	return r
}

func (o Outcome) String() string {
	switch o {
	case Committed:
		return "Committed"
	case Aborted:
		return "Aborted"
	}
	return "Undecided"
}

func (op Op) String() string {
	switch op.Kind {
	case Read:
		return fmt.Sprintf("Read %s for T%d", op.Key, op.Txn)
	case Prepare:
		var keys []string
		for _, key := range slices.Sorted(maps.Keys(op.Versions)) {
			verb := "reads"
			if _, written := op.Writes[key]; written {
				verb = "writes"
			}
			keys = append(keys, verb+" "+key)
		}
		return fmt.Sprintf("Prepare T%d (%s)", op.Txn, strings.Join(keys, ", "))
	case Decide:
		return fmt.Sprintf("Decide T%d %v", op.Txn, op.Outcome)
	case Finish:
		return fmt.Sprintf("Finish T%d %v", op.Txn, op.Outcome)
	case Timeout:
		return fmt.Sprintf("Timeout T%d", op.Txn)
	}
	return "an operation without a valid Kind"
}

func (r Reply) String() string {
	switch {
	case r.Status < OK || r.Status > InDoubt:
		return "(no valid Status)"
	case r.Outcome != Undecided:
		return r.Outcome.String()
	case r.Value != "" || r.Version != 0:
		return fmt.Sprintf("OK [%s], version %d", r.Value, r.Version)
	}
	return [...]string{OK: "OK", Locked: "Locked", Yes: "Yes", No: "No", InDoubt: "InDoubt"}[r.Status]
}
