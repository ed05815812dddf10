//go:build simulated

package world

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// This file implements the stream workload, in which simulated users add entries and consume them
// as members of a consumer group. Each entry must be delivered once and in order. It then stays
// pending, and may be claimed by another consumer, until it is acknowledged. An acknowledged entry
// must never be delivered again.
//
// Every request and reply is recorded, and the history is later checked against streamModel. In the
// commands below, "@" stands for the stream's key and "g" is the group's name. See
// workload_objects.go for the code that drives the workload.

// readStream reads the stream's length and, if the group exists, its pending entries.
func readStream(v visit) lincheck.Reply {
	if reply := v.read("xlen @"); reply.Outcome != lincheck.OK || !v.grouped {
		return reply
	}
	return v.read("xpending @ g")
}

// streamStep creates the consumer group if necessary, and otherwise sends one random command.
func streamStep(v visit) {
	switch n := v.rng.IntN(10); {
	case !v.grouped:
		if v.write("xgroup create @ g 0 mkstream").Outcome == lincheck.OK {
			v.grouped = true
		}
	case n < 3:
		// The ID pattern 1-* yields 1-0, 1-1 and so on, which the model can predict.
		v.write("xadd @ 1-* f %s", v.value())
	case n < 5:
		v.consume()
	case n == 5:
		v.write("xautoclaim @ g c%d 0 0-0 count 1", v.number)
	case n == 6 || len(v.taken) == 0:
		readStream(v)
	default:
		id := v.taken[0]
		v.taken = v.taken[1:]
		v.write("xack @ g %s", id)
	}
}

// consume reads the new entries and saves their IDs, so that a later step can acknowledge them. A
// user of the Redis protocol blocks briefly if there are no new entries.
func (v visit) consume() {
	block := ""
	if v.redis != nil {
		block = "block 150 "
	}
	for _, word := range strings.Fields(v.write("xreadgroup group g c%d %sstreams @ >", v.number, block).Got) {
		if id := strings.TrimLeft(word, "["); strings.HasPrefix(id, "1-") {
			v.taken = append(v.taken, id)
		}
	}
}

// streamState is the state of a stream with one consumer group. The model stores it as JSON.
type streamState struct {
	Added       int           // number of entries; the first has the ID 1-0
	Undelivered []streamEntry `json:",omitempty"` // not delivered yet
	Pending     []streamEntry `json:",omitempty"` // delivered but not acknowledged, in ID order
	Group       bool
}

type streamEntry struct{ ID, Value, Consumer string }

// String formats the entry as it appears in a reply.
func (e streamEntry) String() string { return fmt.Sprintf("[%s [f %s]]", e.ID, e.Value) }

// streamModel is the sequential model of the stream. It returns the reply that a correct server
// gives to request in the given state, and the resulting state.
func streamModel(state, request string) (reply, next string) {
	var s streamState
	_ = json.Unmarshal([]byte(state), &s) // fails only for the initial state, which is empty
	reply = s.execute(strings.Fields(request))
	text, _ := json.Marshal(s) // strings, numbers and booleans always marshal
	return reply, string(text)
}

// execute applies a command to s and returns its reply. It supports only the commands that this
// workload sends, and treats any other command as XPENDING.
func (s *streamState) execute(args []string) (reply string) {
	switch args[0] {
	case "xgroup":
		if s.Group {
			return "!BUSYGROUP"
		}
		s.Group = true
		return "OK"
	case "xadd":
		id := fmt.Sprint("1-", s.Added)
		s.Added++
		s.Undelivered = append(s.Undelivered, streamEntry{ID: id, Value: args[4]})
		return id
	case "xlen":
		return strconv.Itoa(s.Added)
	case "xack":
		before := len(s.Pending)
		s.Pending = slices.DeleteFunc(s.Pending, func(e streamEntry) bool { return e.ID == args[3] })
		return strconv.Itoa(before - len(s.Pending))
	case "xreadgroup":
		// The consumer follows "xreadgroup group g", and the key precedes the final ID argument.
		return s.deliver(args[3], args[len(args)-2])
	// Claim the oldest pending entry. The reply holds the next cursor, the claimed entries and the
	// deleted IDs.
	case "xautoclaim":
		if len(s.Pending) == 0 {
			return "[0-0 [] []]"
		}
		cursor := "0-0"
		if len(s.Pending) > 1 {
			cursor = s.Pending[1].ID
		}
		s.Pending[0].Consumer = args[3]
		return fmt.Sprintf("[%s [%v] []]", cursor, s.Pending[0])
	}
	return s.summary()
}

// deliver delivers all new entries to a consumer, and returns the reply to XREADGROUP.
func (s *streamState) deliver(consumer, key string) string {
	if len(s.Undelivered) == 0 {
		return "nil"
	}
	for _, e := range s.Undelivered {
		e.Consumer = consumer
		s.Pending = append(s.Pending, e)
	}
	reply := fmt.Sprintf("[[%s %v]]", key, s.Undelivered)
	s.Undelivered = nil
	return reply
}

// summary returns the reply to XPENDING.
func (s *streamState) summary() string {
	n := len(s.Pending)
	if n == 0 {
		return "[0 nil nil nil]"
	}
	counts := map[string]int{}
	for _, e := range s.Pending {
		counts[e.Consumer]++
	}
	consumers := slices.Sorted(maps.Keys(counts))
	for i, name := range consumers {
		consumers[i] = fmt.Sprintf("[%s %d]", name, counts[name])
	}
	return fmt.Sprintf("[%d %s %s %v]", n, s.Pending[0].ID, s.Pending[n-1].ID, consumers)
}
