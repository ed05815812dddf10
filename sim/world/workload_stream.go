//go:build faketime

package world

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// The stream: users add entries, and are the consumers of a group. Each entry is delivered once, in
// order. It then stays pending until it is acknowledged; another consumer may take it over. After
// that, it never comes again.

func readStream(v visit) history.Reply {
	if reply := v.read("xlen @"); reply.Outcome != history.OK || !v.grouped {
		return reply
	}
	return v.read("xpending @ g")
}

func streamStep(v visit) {
	switch n := v.rng.IntN(10); {
	case !v.grouped:
		if v.write("xgroup create @ g 0 mkstream").Outcome == history.OK {
			v.grouped = true
		}
	case n < 3:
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

// consume takes the new entries. At the client port it waits for them.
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

// streamState is the state of a stream with one consumer group. The model keeps it as JSON.
type streamState struct {
	Added   int           // entries; the first has the ID 1-0
	Waiting []streamEntry `json:",omitempty"` // not delivered yet
	Pending []streamEntry `json:",omitempty"` // delivered and not acknowledged, by ID
	Group   bool
}

type streamEntry struct{ ID, Value, Consumer string }

// String returns the entry as a reply shows it.
func (e streamEntry) String() string { return fmt.Sprintf("[%s [f %s]]", e.ID, e.Value) }

// streamModel is the model of the stream.
func streamModel(state, request string) (reply, next string) {
	var s streamState
	_ = json.Unmarshal([]byte(state), &s) // the first state is empty
	reply = s.execute(strings.Fields(request))
	text, _ := json.Marshal(s) // it has only strings, numbers and booleans
	return reply, string(text)
}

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
		s.Waiting = append(s.Waiting, streamEntry{ID: id, Value: args[4]})
		return id
	case "xlen":
		return strconv.Itoa(s.Added)
	case "xack":
		before := len(s.Pending)
		s.Pending = slices.DeleteFunc(s.Pending, func(e streamEntry) bool { return e.ID == args[3] })
		return strconv.Itoa(before - len(s.Pending))
	case "xreadgroup":
		return s.deliver(args[3], args[len(args)-2])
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

// deliver gives all new entries to a consumer.
func (s *streamState) deliver(consumer, key string) string {
	if len(s.Waiting) == 0 {
		return "nil"
	}
	for _, e := range s.Waiting {
		e.Consumer = consumer
		s.Pending = append(s.Pending, e)
	}
	reply := fmt.Sprintf("[[%s %v]]", key, s.Waiting)
	s.Waiting = nil
	return reply
}

// summary is the reply of XPENDING.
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
