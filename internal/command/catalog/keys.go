package catalog

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// movable reports whether a range of places cannot describe these keys.
func movable(k command.KeySpec) bool { return k.Index == 0 || k.Keyword != "" || k.Counted }

// keyRange returns the first key, the last key and the step for clients that do not read key
// specifications. It has only the keys at fixed places, and also sharded channels, which have slots.
func keyRange(s *command.Spec) [3]int {
	if s.FirstKey != 0 || len(s.KeySpecs) == 0 || movable(s.KeySpecs[0]) {
		return [3]int{s.FirstKey, s.LastKey, s.KeyStep}
	}
	k := s.KeySpecs[0]
	if k.Last < 0 {
		return [3]int{k.Index, k.Last, k.Step}
	}
	return [3]int{k.Index, k.Index + k.Last, k.Step}
}

// property is a pair in the description of a search: a number, or a text if that is not empty.
type property struct {
	name   string
	number int
	text   string
}

func writeKeySpec(w *resp.Writer, k command.KeySpec) {
	w.Map(3)
	w.BulkString("flags")
	writeWords(w, "", strings.Fields(k.Flags))
	w.BulkString("begin_search")
	switch {
	case k.Index == 0:
		writeSearch(w, "unknown")
	case k.Keyword != "":
		writeSearch(w, "keyword", property{"keyword", 0, k.Keyword}, property{"startfrom", k.Index, ""})
	default:
		writeSearch(w, "index", property{"index", k.Index, ""})
	}
	w.BulkString("find_keys")
	step := property{"keystep", k.Step, ""}
	switch {
	case k.Index == 0:
		writeSearch(w, "unknown")
	case k.Counted:
		writeSearch(w, "keynum", property{"keynumidx", 0, ""}, property{"firstkey", 1, ""}, step)
	default:
		writeSearch(w, "range", property{"lastkey", k.Last, ""}, step, property{"limit", k.Share, ""})
	}
}

func writeSearch(w *resp.Writer, kind string, properties ...property) {
	w.Map(2)
	w.BulkString("type")
	w.BulkString(kind)
	w.BulkString("spec")
	w.Map(len(properties))
	for _, p := range properties {
		w.BulkString(p.name)
		if p.text != "" {
			w.BulkString(p.text)
		} else {
			w.Int(int64(p.number))
		}
	}
}

// flagsOfKey returns the flags of the i-th key of a request, for COMMAND GETKEYSANDFLAGS.
func flagsOfKey(s *command.Spec, request [][]byte, i int) []string {
	flags := s.KeySpecs[len(s.KeySpecs)-1].Flags
	switch {
	case s.KeyFlagsOf != nil:
		flags = s.KeyFlagsOf(request)
	case i == 0:
		flags = s.KeySpecs[0].Flags
	}
	return strings.Fields(strings.TrimSuffix(flags, " incomplete"))
}
