package shards

import (
	"fmt"
	"maps"
)

// Count is the number of shards. Shards are numbered from 0, and groups from 1.
const Count = 3

// ShardOf returns the shard that contains key, which must not be empty. The keys "a" and "d" are in
// shard 0, "b" is in shard 1, and "c" is in shard 2.
func ShardOf(key string) int { return int(key[0]-'a') % Count }

// Config is a cluster configuration. It assigns each shard to a group.
type Config struct {
	Number int        // increases by one with each change
	Owners [Count]int // for each shard, the group to which clients send their operations
	Move   Move       // the move in progress, or the zero Move if there is none
}

// Moving reports whether a move is in progress.
func (c Config) Moving() bool { return c.Move != Move{} }

// Move describes the transfer of one shard.
type Move struct {
	Number   int // the number of the configuration that first recorded this move; always positive
	Shard    int
	From, To int // the source group and the destination group
}

// Register stores the current configuration. It is linearizable and never fails, and its calls return immediately.
type Register interface {
	// Load returns the current configuration.
	Load() Config
	// CompareAndSwap stores next if the current configuration has the given number, and reports whether it did.
	// It sets the Number of the stored configuration to number+1.
	CompareAndSwap(number int, next Config) bool
}

// Kind identifies the type of an operation.
type Kind int

// The operation kinds. Clients send Get and Append, and movers send the others.
const (
	Get     Kind = iota + 1 // returns the value of a key, which is "" until the first Append
	Append                  // appends text to a key's value and returns the new value
	Freeze                  // makes the source stop serving a shard, and returns the shard's data
	Install                 // transfers the data to the destination, which starts serving the shard
	Drop                    // makes the source delete its frozen copy
)

// Op is an operation in the log of a group.
type Op struct {
	Kind Kind

	// These fields are for Get and Append.
	Key    string
	Value  string // the text to append
	Client int    // the client's ID
	Seq    int    // the sequence number of the client's request, starting at 1

	// These fields are for Freeze, Install and Drop.
	Shard int
	Move  int  // the Number of the Move
	Data  Data // only for Install
}

// Status describes how a group handled an operation.
type Status int

// The reply statuses.
const (
	OK         Status = iota + 1
	WrongGroup        // for Get and Append: the group does not serve the key's shard and did nothing
	Dropped           // for Freeze: the group has already applied the Drop of this move
)

// Reply is the result of an operation.
type Reply struct {
	Status Status
	Value  string // for Get and Append
	Data   Data   // for Freeze
}

// Data holds all the state that moves with a shard.
type Data struct {
	Values   map[string]string // by key
	Sessions map[int]Session   // by client ID
}

// Session records the latest Append that a client has executed in a shard.
type Session struct {
	Seq   int
	Value string // the value in the reply
}

// Copy returns a copy of d with newly allocated maps. The maps are never nil, so Data{}.Copy() is
// an empty shard that is ready for use.
func (d Data) Copy() Data {
	c := Data{Values: map[string]string{}, Sessions: map[int]Session{}}
	maps.Copy(c.Values, d.Values)
	maps.Copy(c.Sessions, d.Sessions)
	return c
}

// The remaining methods are used by the simulator.

// Clone returns an exact copy that shares no memory with the original.
func (op Op) Clone() Op {
	op.Data = Data{maps.Clone(op.Data.Values), maps.Clone(op.Data.Sessions)}
	return op
}

// Clone returns an exact copy that shares no memory with the original.
func (r Reply) Clone() Reply {
	r.Data = Data{maps.Clone(r.Data.Values), maps.Clone(r.Data.Sessions)}
	return r
}

func (op Op) String() string {
	switch op.Kind {
	case Get:
		return fmt.Sprintf("Get %s (client %d, seq %d)", op.Key, op.Client, op.Seq)
	case Append:
		return fmt.Sprintf("Append %s to %s (client %d, seq %d)", op.Value, op.Key, op.Client, op.Seq)
	case Freeze, Install, Drop:
		name := [...]string{Freeze: "Freeze", Install: "Install", Drop: "Drop"}[op.Kind]
		return fmt.Sprintf("%s shard %d (move %d)", name, op.Shard, op.Move)
	}
	return "an operation without a valid Kind"
}

func (r Reply) String() string {
	switch {
	case r.Status == WrongGroup:
		return "WrongGroup"
	case r.Status == Dropped:
		return "Dropped"
	case r.Status != OK:
		return "(no valid Status)"
	case len(r.Data.Values) > 0:
		return "OK " + fmt.Sprint(r.Data.Values)[len("map"):]
	case r.Value != "":
		return "OK " + r.Value
	}
	return "OK"
}
