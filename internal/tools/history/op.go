package history

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

// Kind is the kind of an operation.
type Kind string

const (
	Get           Kind = "get"
	Put           Kind = "put"
	Delete        Kind = "delete"
	Increment     Kind = "increment"
	CompareAndPut Kind = "compare-and-put"
	Do            Kind = "do" // a request to an Object
)

// Writes reports whether an operation of this kind may change the entry.
func (k Kind) Writes() bool { return k != Get }

// Level is the consistency level of a read. The zero value means linearizable.
type Level string

const (
	Linearizable Level = ""
	Lease        Level = "lease"
	Session      Level = "session"
	Bounded      Level = "bounded"
	Local        Level = "local"
)

// Linearizes reports whether reads with this level promise to return the latest acknowledged write.
func (l Level) Linearizes() bool { return l == Linearizable || l == Lease }

// Outcome is what the client knows about the effect of an operation.
type Outcome string

const (
	OK      Outcome = "ok"      // a reply came
	Failed  Outcome = "failed"  // certainly not executed, neither now nor later
	Unknown Outcome = "unknown" // may have been executed, or may still be
)

// Open is the Return time of an operation whose end is unknown.
const Open = math.MaxInt64

// Op is one operation: the request, its times and the reply.
type Op struct {
	Client int    `json:"client"`
	Kind   Kind   `json:"kind"`
	Key    string `json:"key"`

	// Request.
	Value  string        `json:"value,omitempty"`  // put, compare-and-put: the new value; of an Object: the request
	Expect uint64        `json:"expect,omitempty"` // compare-and-put: the version the entry must have; 0: no entry
	Delta  int64         `json:"delta,omitempty"`  // increment
	Level  Level         `json:"level,omitempty"`  // get
	MaxAge time.Duration `json:"maxAge,omitempty"` // get with level bounded: maximum age of the value

	// Times in ns of the recorder's clock.
	Call   int64 `json:"call"`
	Return int64 `json:"return"` // Open if unknown

	Reply
}

// Reply is the result of an operation.
type Reply struct {
	Outcome Outcome `json:"outcome"`
	// Found, for get and delete: there was an entry. For compare-and-put: the version matched and the value
	// was stored.
	Found bool   `json:"found,omitempty"`
	Got   string `json:"got,omitempty"` // get: the value; of an Object: the reply
	Sum   int64  `json:"sum,omitempty"` // increment: the new value
	// Version is the version of the entry that was read or written. After a compare-and-put that did not
	// match, it is the current version, or 0 if there is no entry. In other cases 0 means unknown.
	Version uint64 `json:"version,omitempty"`
	Node    string `json:"node,omitempty"`  // node that answered, for people
	Error   string `json:"error,omitempty"` // cause of the failure, for people
}

// String returns the operation on one line, without times.
func (o Op) String() string {
	text := fmt.Sprintf("client %d: %s → %s", o.Client, o.call(), o.reply())
	if o.Node != "" {
		text += " by " + o.Node
	}
	if o.Error != "" {
		text += " (" + o.Error + ")"
	}
	return text
}

func (o Op) call() string {
	if o.isOnObject() {
		return o.Key + ": " + o.Value
	}
	switch o.Kind {
	case Put:
		return fmt.Sprintf("put %s = %s", o.Key, short(o.Value))
	case CompareAndPut:
		return fmt.Sprintf("compare-and-put %s = %s if version %d", o.Key, short(o.Value), o.Expect)
	case Increment:
		return fmt.Sprintf("increment %s by %d", o.Key, o.Delta)
	case Get:
		switch o.Level {
		case Linearizable:
			return "get " + o.Key
		case Bounded:
			return fmt.Sprintf("get %s (bounded, %s)", o.Key, o.MaxAge)
		}
		return fmt.Sprintf("get %s (%s)", o.Key, o.Level)
	}
	return string(o.Kind) + " " + o.Key
}

func (o Op) reply() string {
	if o.Outcome != OK {
		return string(o.Outcome)
	}
	text := "ok"
	switch {
	case o.isOnObject():
		return strconv.Quote(o.Got)
	case o.Kind == CompareAndPut && !o.Found:
		return fmt.Sprintf("mismatch, the version is %d", o.Version)
	case (o.Kind == Get || o.Kind == Delete) && !o.Found:
		return "not found"
	case o.Kind == Get:
		text = short(o.Got)
	case o.Kind == Increment:
		text = strconv.FormatInt(o.Sum, 10)
	}
	if o.Version != 0 {
		text += fmt.Sprintf(", version %d", o.Version)
	}
	return text
}

// short shortens long values.
func short(value string) string {
	const most = 24
	if len(value) > most {
		return value[:most] + "…"
	}
	return strconv.Quote(value)
}

func (o Op) isOnObject() bool { return o.Kind == Do || (o.Kind == Get && o.Value != "") }
