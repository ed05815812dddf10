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
//
// A list of keys can be huge, so its memory is charged to a resp.Account, the budget from which a
// connection takes memory (Take) and to which it returns it (Give).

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

// MayListFewerKeys reports whether r is a single RANDOMKEY, or a SCAN or CLUSTERSCAN with any COUNT.
// Unlike KEYS, these commands can settle for one key if memory is short. If even that does not fit,
// they wait like a read of a large value instead of failing.
func (r *Request) MayListFewerKeys() bool {
	if r.Form != Single {
		return false
	}
	tag := r.FirstSpec().Tag
	return tag == command.TagScan || tag == command.TagClusterScan || tag == command.TagRandomKey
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

// KeyList accumulates the keys for a reply in RESP encoding, and tracks the memory charged for
// them.
type KeyList struct {
	N       int
	encoded resp.Writer
	charged int
}

// Add appends a key to the list.
func (l *KeyList) Add(key []byte) {
	l.encoded.Bulk(key)
	l.N++
}

// Size returns the size of the encoded keys in bytes.
func (l *KeyList) Size() int { return len(l.encoded.Buf) }

// Charge charges account for the list plus extra bytes that may still be added to it. The amount is
// doubled to cover the copy of the list in the reply. Charge returns an error if the list exceeds
// limit bytes, or if the account cannot provide the memory. A limit of 0 means no limit.
func (l *KeyList) Charge(account resp.Account, extra int, limit int64) error {
	const step = 16 << 10
	if limit > 0 && int64(l.Size()) > limit {
		return resp.Errf("the matching keys exceed output-limit (%d bytes); use SCAN instead", limit)
	}
	// Round down to a multiple of step, so that small lists are not charged at all.
	missing := 2*(l.Size()+extra)/step*step - l.charged
	if missing <= 0 {
		return nil
	}
	if !account.Take(missing) {
		return ErrBuffersFull
	}
	l.charged += missing
	return nil
}

// RemoveDuplicates removes duplicate keys from the list. An iteration over the keyspace can visit a
// key twice after a partition split or a leader change, which is acceptable for SCAN but not for
// KEYS. RemoveDuplicates fails if the account cannot provide the memory needed for sorting.
func (l *KeyList) RemoveDuplicates(account resp.Account) error {
	// Sorting needs one slice header per key.
	const sliceBytes = 24
	if err := l.Charge(account, l.N*sliceBytes/2, 0); err != nil { // Charge doubles the amount
		return err
	}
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
	return nil
}

// Release returns the memory charged for the list to account.
func (l *KeyList) Release(account resp.Account) {
	account.Give(l.charged)
	l.charged = 0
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
