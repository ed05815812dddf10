//go:build faketime

package world

import (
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

// streamState is the state of a stream with one consumer group.
type streamState struct {
	added   int      // entries; the first has the ID 1-0
	waiting []string // values of the entries that were not delivered yet
	pending []string // "seq consumer value" of each entry that was not acknowledged, by ID
	group   bool
}

func (s *streamState) String() string {
	return fmt.Sprintf("%d,%v,%s,%s", s.added, s.group, strings.Join(s.waiting, ";"), strings.Join(s.pending, ";"))
}

func parseStream(text string) (s streamState) {
	if parts := strings.Split(text, ","); len(parts) == 4 {
		s.added = integer(parts[0])
		split := func(r rune) bool { return r == ';' }
		s.group = parts[1] == "true"
		s.waiting = strings.FieldsFunc(parts[2], split)
		s.pending = strings.FieldsFunc(parts[3], split)
	}
	return s
}

// streamModel is the model of the stream.
func streamModel(state, request string) (reply, next string) {
	s := parseStream(state)
	args := strings.Fields(request)
	switch args[0] {
	case "xgroup":
		if s.group {
			return "!BUSYGROUP", state
		}
		s.group = true
		reply = "OK"
	case "xadd":
		reply = fmt.Sprintf("1-%d", s.added)
		s.added++
		s.waiting = append(s.waiting, args[4])
	case "xlen":
		reply = strconv.Itoa(s.added)
	case "xpending":
		reply = s.summary()
	case "xack":
		reply = "0"
		s.pending = slices.DeleteFunc(s.pending, func(p string) bool {
			found := strings.HasPrefix(p, strings.TrimPrefix(args[3], "1-")+" ")
			if found {
				reply = "1"
			}
			return found
		})
	case "xreadgroup":
		reply = s.deliver(args[3], args[len(args)-2])
	case "xautoclaim":
		if reply = "[0-0 [] []]"; len(s.pending) == 0 {
			break
		}
		p := strings.Fields(s.pending[0])
		then := "0-0"
		if len(s.pending) > 1 {
			seq, _, _ := strings.Cut(s.pending[1], " ")
			then = "1-" + seq
		}
		s.pending[0] = p[0] + " " + args[3] + " " + p[2]
		reply = fmt.Sprintf("[%s [[1-%s [f %s]]] []]", then, p[0], p[2])
	}
	return reply, s.String()
}

// deliver gives all new entries to a consumer.
func (s *streamState) deliver(consumer, key string) string {
	if len(s.waiting) == 0 {
		return "nil"
	}
	var all []string
	for i, value := range s.waiting {
		seq := s.added - len(s.waiting) + i
		all = append(all, fmt.Sprintf("[1-%d [f %s]]", seq, value))
		s.pending = append(s.pending, fmt.Sprintf("%d %s %s", seq, consumer, value))
	}
	s.waiting = nil
	return "[[" + key + " [" + strings.Join(all, " ") + "]]]"
}

// summary is the reply of XPENDING.
func (s *streamState) summary() string {
	if len(s.pending) == 0 {
		return "[0 nil nil nil]"
	}
	counts := make(map[string]int)
	for _, p := range s.pending {
		counts[strings.Fields(p)[1]]++
	}
	names := slices.Sorted(maps.Keys(counts))
	for i, name := range names {
		names[i] = fmt.Sprintf("[%s %d]", name, counts[name])
	}
	first, _, _ := strings.Cut(s.pending[0], " ")
	last, _, _ := strings.Cut(s.pending[len(s.pending)-1], " ")
	return fmt.Sprintf("[%d 1-%s 1-%s [%s]]", len(s.pending), first, last, strings.Join(names, " "))
}
