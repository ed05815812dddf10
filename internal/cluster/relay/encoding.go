package relay

import (
	"encoding/binary"
	"errors"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// In a large cluster, nodes exchange their state through a single node, the relay. This file
// encodes and decodes the two messages: the Report in which a node sends its own state to the
// relay, and the Update in which the relay sends back the states that have changed. Integers are
// little-endian.
//
//	report  source u64 | version u64 | state
//	update  source u64 | from u64 | to u64 | count u32 | IDs of silent nodes | entries
//	entry   node ID | boot u64 | length u32 | state
//
// The source identifies the relay's table of states. A report names the table version that its
// sender has reached, and an update carries the changes between two versions. Silent nodes have
// stopped reporting, and boot identifies a node's process, so that a restart can be detected.

var le = binary.LittleEndian

// These are the sizes, in bytes, of the fixed-length parts of a message.
const (
	idBytes = len(ring.NodeID{})
	// A report starts with its cursor's source and version, 8 bytes each.
	reportBytes = 16
	// An update starts with Source, From and To (8 bytes each) and the number of silent nodes (4).
	updateBytes = 28
	// An entry starts with the node ID, Boot (8 bytes) and the length of the state (4).
	entryBytes = idBytes + 12
)

// ErrTruncated is returned when a message is shorter than its header or length fields require.
var ErrTruncated = errors.New("truncated relay message")

// Append appends the encoding of r to dst and returns the extended slice.
func (r *Report) Append(dst []byte) []byte {
	dst = le.AppendUint64(dst, r.Cursor.Source)
	dst = le.AppendUint64(dst, r.Cursor.Version)
	return append(dst, r.State...)
}

// DecodeReport decodes a report. The State of the result aliases b.
func DecodeReport(b []byte) (Report, error) {
	if len(b) < reportBytes {
		return Report{}, ErrTruncated
	}
	return Report{Cursor{le.Uint64(b), le.Uint64(b[8:])}, b[reportBytes:]}, nil
}

// Append appends the encoding of u to dst and returns the extended slice.
func (u *Update) Append(dst []byte) []byte {
	for _, number := range [...]uint64{u.Source, u.From, u.To} {
		dst = le.AppendUint64(dst, number)
	}
	dst = le.AppendUint32(dst, uint32(len(u.Silent)))
	for _, node := range u.Silent {
		dst = append(dst, node[:]...)
	}
	for _, e := range u.Entries {
		dst = append(dst, e.Node[:]...)
		dst = le.AppendUint64(dst, e.Boot)
		dst = le.AppendUint32(dst, uint32(len(e.State)))
		dst = append(dst, e.State...)
	}
	return dst
}

// DecodeUpdate decodes an update. The State of each entry aliases b.
func DecodeUpdate(b []byte) (Update, error) {
	if len(b) < updateBytes {
		return Update{}, ErrTruncated
	}
	u := Update{Source: le.Uint64(b), From: le.Uint64(b[8:]), To: le.Uint64(b[16:])}
	silent := le.Uint32(b[24:])
	b = b[updateBytes:]
	if uint64(silent) > uint64(len(b)/idBytes) {
		return Update{}, ErrTruncated
	}
	for range silent {
		u.Silent = append(u.Silent, ring.NodeID(b))
		b = b[idBytes:]
	}
	// The entries have no count and fill the rest of the message. Each one's state length is at
	// offset idBytes+8.
	for len(b) > 0 {
		if len(b) < entryBytes || uint64(le.Uint32(b[idBytes+8:])) > uint64(len(b)-entryBytes) {
			return Update{}, ErrTruncated
		}
		end := entryBytes + int(le.Uint32(b[idBytes+8:]))
		u.Entries = append(u.Entries, Entry{ring.NodeID(b), le.Uint64(b[idBytes:]), b[entryBytes:end]})
		b = b[end:]
	}
	return u, nil
}
