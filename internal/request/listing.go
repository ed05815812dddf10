package request

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file parses the arguments and builds the replies of commands that list keys, such as KEYS
// and SCAN. It is used both for a node's own data and for listings that cover a cluster.

// ScanPageBytes is the size at which a scan page ends. It applies to scans in the native protocol,
// and to SCAN commands with a COUNT of at most maxShortScanCount. A SCAN with a larger COUNT is
// called a long scan, and its page may exceed this size (see IsLongScan).
const ScanPageBytes = 1 << 20

const (
	defaultScanCount = 10
	// maxShortScanCount is the largest COUNT for which a scan is not considered long. See
	// IsLongScan.
	maxShortScanCount = 1000
)

// Scan holds the arguments of SCAN.
type Scan struct {
	Cursor  uint64        // converted to the internal 64-bit format
	Count   int           // at least 1
	Pattern []byte        // nil matches all keys
	Glob    *glob.Pattern // compiled form of Pattern
	Type    []byte        // nil matches all types
}

// ParseScan parses the arguments of SCAN.
func ParseScan(args [][]byte) (s Scan, err *resp.Error) {
	cursor, parseErr := strconv.ParseUint(string(args[1]), 10, 64)
	if parseErr != nil || cursor > maxCursor {
		return s, resp.Err("invalid cursor")
	}
	s = Scan{Cursor: nativeCursor(cursor), Count: defaultScanCount}
	for rest := args[2:]; len(rest) > 0 && err == nil; rest = rest[2:] {
		if len(rest) < 2 {
			return s, ErrSyntax
		}
		err = s.parseOption(rest[0], rest[1])
	}
	return s, err
}

// IsLongScan reports whether the arguments of SCAN or CLUSTERSCAN specify such a large COUNT that
// the command may take as long as KEYS.
func IsLongScan(args [][]byte) bool {
	for i := 2; i+1 < len(args); i += 2 {
		if n, _ := resp.ParseInt(args[i+1]); n > maxShortScanCount && resp.EqualFold(args[i], "count") {
			return true
		}
	}
	return false
}

// parseOption parses one COUNT, MATCH or TYPE option into s.
func (s *Scan) parseOption(name, value []byte) (err *resp.Error) {
	switch strings.ToLower(string(name)) {
	case "count":
		n, ok := resp.ParseInt(value)
		if !ok {
			return ErrNotInteger
		}
		if n < 1 {
			return ErrSyntax
		}
		s.Count = int(min(n, math.MaxInt32))
	case "match":
		s.Pattern = value
		s.Glob, err = glob.Compile(value)
	case "type":
		s.Type = value
	default:
		return ErrSyntax
	}
	return err
}

// ParseSlotListing parses the arguments of CLUSTER COUNTKEYSINSLOT or CLUSTER GETKEYSINSLOT. limit
// is the maximum number of keys to visit.
func ParseSlotListing(args [][]byte) (slot uint16, limit int, err *resp.Error) {
	n, ok := resp.ParseInt(args[2])
	if !ok || n < 0 || n >= ring.Slots {
		return 0, 0, resp.Err("Invalid slot")
	}
	// COUNTKEYSINSLOT has no count argument, and must visit every key in the slot.
	if len(args) == 3 {
		return uint16(n), math.MaxInt, nil
	}
	count, ok := resp.ParseInt(args[3])
	if !ok || count < 0 {
		return 0, 0, resp.Err("Invalid number of keys")
	}
	return uint16(n), int(min(count, math.MaxInt)), nil
}

// KeyList accumulates the keys for a reply in RESP encoding.
type KeyList struct {
	N       int
	encoded resp.Writer
}

// Add appends a key to the list.
func (l *KeyList) Add(key []byte) {
	l.encoded.Bulk(key)
	l.N++
}

// Size returns the size of the encoded keys in bytes.
func (l *KeyList) Size() int { return len(l.encoded.Buf) }

// RemoveDuplicates removes duplicate keys from the list. An iteration over the keyspace can visit a
// key twice after a leader change, which is acceptable for SCAN but not for
// KEYS.
func (l *KeyList) RemoveDuplicates() {
	keys := make([][]byte, 0, l.N)
	for rest := l.encoded.Buf; len(rest) > 0; {
		var key []byte
		key, rest, _ = resp.CutValue(rest) // cannot fail, because Add encoded the value
		keys = append(keys, key)
	}
	slices.SortFunc(keys, bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)
	if len(keys) < l.N {
		l.encoded.Buf = bytes.Join(keys, nil)
		l.N = len(keys)
	}
}

// Write writes the keys to w as an array.
func (l *KeyList) Write(w *resp.Writer) {
	w.Array(l.N)
	w.Raw(l.encoded.Buf)
}

// ListedSlot is used to route a command that covers all keys, such as KEYS or SCAN, to a single
// partition (a range of hash slots). It returns a slot in the partition that holds every key the
// command could match. For example, KEYS {shop}:* can match only keys in the slot of "shop". If the
// keys could be in several partitions, it returns ErrOnePartition.
func ListedSlot(slots *ring.Table, spec *command.Spec, args [][]byte) (uint16, error) {
	var pattern []byte
	switch spec.Tag {
	case command.TagKeys:
		pattern = args[1]
	case command.TagScan:
		scan, _ := ParseScan(args) // invalid arguments are reported when the command runs
		pattern = scan.Pattern
	}
	prefix := glob.LiteralPrefix(pattern)
	if slots.Len() > 1 && !ring.HasTag(prefix) {
		return 0, ErrOnePartition
	}
	return SlotOfKey(prefix), nil
}
