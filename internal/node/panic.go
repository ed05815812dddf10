package node

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// This file reports a panic while a log entry is applied. Applying an entry is deterministic, so the
// same panic usually stops every replica, and stops it again during replay. A node never skips such
// an entry, because replicas that did not panic would then differ from it. Instead, an operator can
// recover the data without the entry (lastcopy_drop.go). See docs/design/replication.md.

// EntryID identifies a log entry. Its text form is PARTITION:INDEX, or meta:INDEX for the meta group.
type EntryID struct {
	Group uint32
	Index uint64
}

func (id EntryID) String() string {
	if id.Group == raftgroup.MetaGroup {
		return fmt.Sprint("meta:", id.Index)
	}
	return fmt.Sprint(id.Group-1, ":", id.Index)
}

// ParseEntryID parses the text form of an EntryID.
func ParseEntryID(text string) (id EntryID, err error) {
	group, index, _ := strings.Cut(text, ":")
	id.Index, err = strconv.ParseUint(index, 10, 64)
	if group != "meta" {
		number, groupErr := strconv.ParseUint(group, 10, 16)
		id.Group = partition.GroupID(int(number))
		err = cmp.Or(err, groupErr)
	}
	if err != nil {
		return id, fmt.Errorf("%q does not identify a log entry: use PARTITION:INDEX or meta:INDEX", text)
	}
	return id, nil
}

// panicked implements partition.Config.Panicked. It blocks forever, so that the caller's locks stay
// held. The process crashes on a new goroutine, because the runtime would otherwise print the
// original panic's value too, which may contain data.
func (n *Node) panicked(group uint32, index uint64, commands []string, cause error) {
	owner := "the meta group"
	if group != raftgroup.MetaGroup {
		owner = fmt.Sprint("partition ", group-1)
	}
	err := fmt.Errorf("a bug prevents %s from applying the log entry at index %d (commands: %s). If this "+
		"happens again after a restart, see docs/recovery.md#an-entry-crashes-the-server, which explains "+
		"'vega-server recover --drop %v'. The cause: %w",
		owner, index, cmp.Or(strings.Join(commands, ", "), "none"), EntryID{group, index}, cause)
	if n.opts.onPanic != nil {
		n.opts.onPanic(err)
	} else {
		go func() { panic(err) }()
	}
	select {}
}
