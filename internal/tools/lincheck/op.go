package lincheck

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

// Kind identifies the type of an operation.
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

// Linearizes reports whether reads at this level are guaranteed to reflect the latest acknowledged
// write.
func (l Level) Linearizes() bool { return l == Linearizable || l == Lease }

// Outcome describes what the client knows about whether an operation took effect.
type Outcome string

const (
	OK      Outcome = "ok"      // the client received a reply
	Failed  Outcome = "failed"  // was not executed and never will be
	Unknown Outcome = "unknown" // may have been executed, or may be executed later
)

// Open is the Return time of an open-ended operation, which is one that may still take effect.
const Open = math.MaxInt64

// Op records one operation: its request, its call and return times, and its reply.
type Op struct {
	Client int    `json:"client"`
	Kind   Kind   `json:"kind"`
	Key    string `json:"key"`

	// The following fields describe the request.
	// Value is the new value for Put and CompareAndPut, or the request to an Object.
	Value string `json:"value,omitempty"`
	// Expect is the version that CompareAndPut requires. Zero requires that there is no entry.
	Expect uint64        `json:"expect,omitempty"`
	Delta  int64         `json:"delta,omitempty"`  // for Increment
	Level  Level         `json:"level,omitempty"`  // for Get
	MaxAge time.Duration `json:"maxAge,omitempty"` // staleness limit for a Bounded Get

	// Call and Return are timestamps from the recorder's clock, in nanoseconds.
	Call   int64 `json:"call"`
	Return int64 `json:"return"` // Open if unknown

	Reply
}

// Reply is the result of an operation.
type Reply struct {
	Outcome Outcome `json:"outcome"`
	// Found reports, for Get and Delete, whether the entry existed. For CompareAndPut, it reports
	// whether the version matched and the value was stored.
	Found bool   `json:"found,omitempty"`
	Got   string `json:"got,omitempty"` // value read by Get, or an Object's reply
	Sum   int64  `json:"sum,omitempty"` // new value after Increment
	// Version is the version of the entry that was read or written, or 0 if it is unknown. After a
	// CompareAndPut that did not match, it is the current version, and 0 means that there is no
	// entry.
	Version uint64 `json:"version,omitempty"`
	Node    string `json:"node,omitempty"`  // node that replied; informational
	Error   string `json:"error,omitempty"` // cause of the failure; informational
}

// String returns a one-line description of the operation, without its timestamps.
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

// short formats a value for display, truncating it if it is long.
func short(value string) string {
	const maxLen = 24
	if len(value) > maxLen {
		return value[:maxLen] + "…"
	}
	return strconv.Quote(value)
}

func (o Op) isOnObject() bool { return o.Kind == Do || (o.Kind == Get && o.Value != "") }
