package proxy

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Part is the part of a command for one partition. Example: in MGET a b c, the key b is in another
// partition than a and c. The parts are MGET a c (places 0 and 2) and MGET b (place 1).
type Part struct {
	Partition int
	Args      [][]byte // with the command's name
	Places    []int    // positions of the part's keys in the command, ascending
}

// Divide divides a command by partition. The parts are in the order of their first keys. If all keys are in one
// partition, there is one part with all arguments and without Places.
func Divide(spec *command.Spec, args [][]byte, slots *ring.Table) []Part {
	keys := spec.KeysOf(args)
	if keys.Len() == 0 { // a script without keys: it works if there is only one partition
		return []Part{{Args: args}}
	}
	partition, same := slots.Of(keys.At(0)), 1
	for same < keys.Len() && slots.Of(keys.At(same)) == partition {
		same++
	}
	if same == keys.Len() {
		return []Part{{Partition: partition, Args: args}}
	}
	var parts []Part
	index := make(map[int]int)
	first, step := spec.FirstKey, spec.KeyStep
	for i := range keys.Len() {
		at := keys.Place(i)
		p := slots.Of(args[at])
		n, known := index[p]
		if !known {
			n = len(parts)
			index[p] = n
			parts = append(parts, Part{Partition: p, Args: append([][]byte(nil), args[:first]...)})
		}
		parts[n].Args = append(parts[n].Args, args[at:at+step]...)
		parts[n].Places = append(parts[n].Places, i)
	}
	return parts
}

// Join combines the RESP replies of the parts into the reply to the command. If a part has failed,
// the reply is its error, or an unknown outcome for a write that other parts may have executed.
func Join(spec *command.Spec, proto int, parts []Part, replies [][]byte) []byte {
	keys, size := 0, 0
	for i, reply := range replies {
		if len(reply) > 0 && reply[0] == '-' {
			return joinedError(spec, reply, replies)
		}
		keys += len(parts[i].Places)
		size += len(reply)
	}
	w := resp.Writer{Proto: proto}
	ok := false
	switch spec.Merge {
	case command.MergeSum:
		ok = joinSum(&w, replies)
	case command.MergeOK:
		w.OK()
		ok = true
	case command.MergeArray:
		w.Buf = make([]byte, 0, size+16)
		ok = joinArray(&w, parts, replies, keys)
	}
	if !ok {
		w.Buf = w.Buf[:0]
		w.Errorf("ERR", "a node sent an invalid reply to a part of the command")
	}
	return w.Buf
}

// joinedError returns the reply to a command whose first failed part has the reply failed. A code
// such as CLUSTERDOWN tells a client that nothing was executed, so all parts must agree on that.
func joinedError(spec *command.Spec, failed []byte, replies [][]byte) []byte {
	mayHaveWritten := func(reply []byte) bool {
		return !bytes.HasPrefix(reply, []byte("-")) || bytes.HasPrefix(reply, []byte("-ERR "))
	}
	if spec.Kind != command.KindWrite || !slices.ContainsFunc(replies, mayHaveWritten) {
		return failed
	}
	var w resp.Writer
	reason := "the command was divided by partition, and one part has failed"
	w.Errorf("ERR", "%s (%s)", wire.UnknownText(reason), bytes.TrimSpace(failed[1:]))
	return w.Buf
}

func joinSum(w *resp.Writer, replies [][]byte) bool {
	total := int64(0)
	for _, reply := range replies {
		n, ok := intReply(reply)
		if !ok {
			return false
		}
		total += n
	}
	w.Int(total)
	return true
}

// joinArray combines the parts' arrays in the order of the command's keys.
func joinArray(w *resp.Writer, parts []Part, replies [][]byte, keys int) bool {
	elements := make([][]byte, keys)
	for i, reply := range replies {
		own, ok := request.Elements(reply, len(parts[i].Places))
		if !ok {
			return false
		}
		for n, at := range parts[i].Places {
			elements[at] = own[n]
		}
	}
	w.Array(keys)
	for _, e := range elements {
		w.Buf = append(w.Buf, e...)
	}
	return true
}

// intReply reads a reply that is an integer and nothing else.
func intReply(reply []byte) (n int64, ok bool) {
	r, rest, ok := resp.CutReply(reply)
	return r.N, ok && r.Kind == ':' && len(rest) == 0
}
