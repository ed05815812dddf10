package request

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file parses the arguments and formats the replies of commands that report on the keys in a
// cluster: CLUSTERSCAN, CLUSTER SLOT-STATS and INFO keysizes.

// ParseSlot parses a slot number.
func ParseSlot(arg []byte) (uint16, *resp.Error) {
	n, ok := resp.ParseInt(arg)
	if !ok || n < 0 || n >= ring.Slots {
		return 0, resp.Err("Invalid or out of range slot")
	}
	return uint16(n), nil
}

// ClusterScan holds the arguments of CLUSTERSCAN, the variant of SCAN that covers a whole cluster.
// Each call lists keys from a single partition, which is a range of hash slots with its own Raft
// group. A ring.Table maps slots to partitions.
//
// Cursors have the same format as in Valkey, 0-{TAG}-NUMBER. NUMBER is the server's own ("native")
// cursor, which holds the partition above its low CursorBits bits and the position within the
// partition below. TAG hashes to a slot in that partition, so a client can route the cursor to the
// right node as if it were a key.
//
// For example, a client sends cursor 0 to any node, and receives no keys and a cursor for the start
// of partition 0. The following calls go to that partition's node. When the partition is exhausted,
// the reply carries a new TAG that routes to partition 1, and so on until the cursor is 0 again.
//
// Partitions are scanned in ascending order. When a partition splits in two, keys only ever move to
// a partition with a higher number, so the scan cannot miss a key.
type ClusterScan struct {
	Scan
	// Begins is set if the cursor is 0. Any node can handle this request, and replies with no keys
	// and the first real cursor.
	Begins bool
	// Slot is the slot that the cursor's tag hashes to. If OneSlot is set, only the keys in that
	// slot are listed.
	Slot    uint16
	OneSlot bool
	tag     string // a hash tag for Slot, or "" if none is known yet
}

var errCursor = resp.Err("Invalid cursor")

// ParseClusterScan parses the arguments of CLUSTERSCAN.
func ParseClusterScan(args [][]byte, slots *ring.Table) (s ClusterScan, err *resp.Error) {
	s.Count = defaultScanCount
	for rest := args[2:]; len(rest) > 0; rest = rest[2:] {
		switch {
		case len(rest) < 2:
			err = ErrSyntax
		case !resp.EqualFold(rest[0], "slot"):
			err = s.parseOption(rest[0], rest[1])
		case s.OneSlot:
			err = resp.Err("SLOT option can only be specified once")
		default:
			s.Slot, err = ParseSlot(rest[1])
			s.OneSlot = true
		}
		if err != nil {
			return s, err
		}
	}
	if string(args[1]) != "0" {
		return s, s.parseCursor(string(args[1]), slots)
	}
	s.Begins = true
	s.narrowToPattern()
	// A native cursor holds the partition in its high bits. Zero low bits mean the start of that
	// partition.
	s.Cursor = uint64(slots.OfSlot(s.Slot)) << CursorBits
	return s, nil
}

// narrowToPattern restricts the scan to a single slot if the literal prefix of its pattern contains
// a hash tag.
func (s *ClusterScan) narrowToPattern() {
	if prefix := glob.LiteralPrefix(s.Pattern); !s.OneSlot && ring.HasTag(prefix) {
		s.Slot = SlotOfKey(prefix)
		s.OneSlot = true
		s.tag = ""
	}
}

// parseCursor parses a cursor of the form "0-{TAG}-NUMBER", and sets the scan's slot and position
// from it.
func (s *ClusterScan) parseCursor(cursor string, slots *ring.Table) *resp.Error {
	_, rest, _ := strings.Cut(cursor, "-{")
	tag, digits, _ := strings.Cut(rest, "}-")
	native, err := strconv.ParseUint(digits, 10, 64)
	if err != nil || tag == "" {
		return errCursor
	}
	slot := SlotOfKey([]byte(tag))
	if s.OneSlot && slot != s.Slot {
		return resp.Err("Cursor slot mismatch with SLOT argument")
	}
	s.Slot = slot
	s.tag = tag
	s.narrowToPattern()
	s.Cursor = native
	// A split may have moved the slot to another partition, which must then be scanned from its
	// start.
	if partition := slots.OfSlot(s.Slot); CursorPartition(native) != partition {
		s.Cursor = uint64(partition) << CursorBits
	}
	return nil
}

// WriteReply writes the CLUSTERSCAN reply, which consists of the next cursor and the keys. next is
// the native cursor at which the scan continues.
func (s *ClusterScan) WriteReply(w *resp.Writer, keys *KeyList, next uint64, slots *ring.Table) {
	w.Array(2)
	slot := s.Slot
	tag := s.tag
	partition := CursorPartition(next)
	changedPartition := partition != CursorPartition(s.Cursor)
	// In the first reply, a next cursor of 0 means the start of partition 0 rather than the end of
	// the scan. A single-slot scan is also complete once it leaves the slot's partition.
	finished := next == 0 && !s.Begins
	if finished || (changedPartition && s.OneSlot) {
		w.BulkString("0")
		keys.Write(w)
		return
	}
	// A router (a proxy without data of its own) may not know about a recent split yet, and so
	// cannot name a slot in the new partition. In that case, clear the position bits to scan the
	// current partition again.
	if changedPartition && partition >= slots.Len() {
		next = s.Cursor >> CursorBits << CursorBits
	} else if changedPartition {
		slot, _ = slots.Range(partition)
		tag = ""
	}
	if tag == "" {
		tag = tagOf(slot)
	}
	w.BulkString(fmt.Sprintf("0-{%s}-%d", tag, next))
	keys.Write(w)
}

// tagOf finds a hash tag for the given slot by brute force. On average, it tries as many tags as
// there are slots.
func tagOf(slot uint16) string {
	var buf [8]byte
	for i := int64(0); ; i++ {
		if tag := strconv.AppendInt(buf[:0], i, 36); ring.Slot(tag) == slot {
			return string(tag)
		}
	}
}

// SlotStats holds the arguments of CLUSTER SLOT-STATS.
type SlotStats struct {
	First, Last uint16
	// Sorted is set by ORDERBY key-count. Without it, slots are listed in numerical order.
	Sorted, Ascending bool
	Limit             int
}

// ParseSlotStats parses the arguments of CLUSTER SLOT-STATS.
func ParseSlotStats(args [][]byte) (s SlotStats, err *resp.Error) {
	switch {
	case resp.EqualFold(args[2], "slotsrange") && len(args) == 5:
		return parseSlotRange(args[3], args[4])
	case !resp.EqualFold(args[2], "orderby"):
		return s, resp.Errf(
			"unknown subcommand or wrong number of arguments for '%.128s'. Try CLUSTER HELP.", args[1])
	case !resp.EqualFold(args[3], "key-count"):
		return s, resp.Err("Unrecognized sort metric for ORDERBY.")
	}
	s = SlotStats{Last: ring.Slots - 1, Sorted: true, Limit: 16}
	var limits, orders int
	for rest := args[4:]; len(rest) > 0; rest = rest[1:] {
		switch word := strings.ToLower(string(rest[0])); {
		case word == "limit" && len(rest) > 1:
			rest = rest[1:]
			n, ok := resp.ParseInt(rest[0])
			if !ok || n < 1 || n > ring.Slots {
				return s, resp.Err("Limit has to lie in between 1 and 16384 (maximum number of slots).")
			}
			s.Limit = int(n)
			limits++
		case word == "asc", word == "desc":
			s.Ascending = word == "asc"
			orders++
		default:
			return s, ErrSyntax
		}
	}
	if limits > 1 || orders > 1 {
		return s, resp.Err("Multiple filters of the same type are disallowed.")
	}
	return s, nil
}

func parseSlotRange(first, last []byte) (s SlotStats, err *resp.Error) {
	s.Limit = ring.Slots
	s.First, err = ParseSlot(first)
	if err != nil {
		return s, err
	}
	s.Last, err = ParseSlot(last)
	if err == nil && s.First > s.Last {
		err = resp.Errf("Start slot number %d is greater than end slot number %d", s.First, s.Last)
	}
	return s, err
}

// KeySizes is a histogram of value sizes for one type in one database. The size of a string is its
// length in bytes, and the size of a collection is its number of elements.
type KeySizes struct {
	Database int
	Kind     uint8
	// Keys is indexed by the bit length of the size. For example, Keys[3] counts the values of size
	// 4 to 7.
	Keys [41]int64
}

// histogramNames maps each kind of value for which Redis reports a histogram to the histogram's
// name. It must not be modified.
var histogramNames = map[uint8]string{
	store.KindString: "strings_sizes", store.KindList: "lists_items", store.KindSet: "sets_items",
	store.KindSorted: "zsets_items", store.KindHash: "hashes_items",
}

// Field returns the name and value of the histogram's line in INFO keysizes, for example
// "db0_distrib_strings_sizes" and "0=1,16=4,2K=1". Each bin is labeled with its smallest size.
// known is false if Redis has no histogram for the type.
func (sizes *KeySizes) Field() (name, value string, known bool) {
	name, known = histogramNames[sizes.Kind]
	if !known {
		return "", "", false
	}
	var bins []string
	for bin, keys := range sizes.Keys {
		if keys == 0 {
			continue
		}
		lowerBound := "0"
		// The bin starts at 2^power. Every ten powers add a unit, so 2^11 is printed as "2K".
		if power := bin - 1; power >= 0 {
			lowerBound = strconv.Itoa(1<<(power%10)) + []string{"", "K", "M", "G"}[power/10]
		}
		bins = append(bins, fmt.Sprint(lowerBound, "=", keys))
	}
	return fmt.Sprintf("db%d_distrib_%s", sizes.Database, name), strings.Join(bins, ","), true
}
