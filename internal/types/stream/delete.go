package stream

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

// This file implements the commands that delete entries by ID. A consumer group can still refer to
// an entry, because the entry is unread or pending (delivered but not acknowledged). XDEL ignores
// such references, whereas XDELEX and XACKDEL let the client choose how to treat them (see
// referencePolicy).

func doXDel(c *command.Call) {
	s := openStream(c, c.Args[1])
	switch {
	case s == nil:
		return
	case !s.exists:
		c.W.Int(0)
		return
	}
	ids, err := parseStreamIDs(c, c.Args[2:])
	if c.ReplyIfError(err) {
		return
	}
	n := int64(0)
	for _, id := range ids {
		n += collection.OneIf(s.remove(id))
	}
	if n > 0 {
		s.save()
	}
	c.W.Int(n)
}

// The status codes that XDELEX and XACKDEL return for each ID.
const (
	entryMissing    = -1
	entryDeleted    = 1
	entryReferenced = 2 // not deleted, because ACKED was given and a group still needs the entry
)

// parseDeletions parses the arguments of XDELEX and XACKDEL, which have the form "[KEEPREF | DELREF
// | ACKED] IDS numids id...".
func parseDeletions(args [][]byte) (r referencePolicy, ids [][]byte, err *resp.Error) {
	given := false
	for i := 0; i < len(args); i++ {
		refs, isRefs := parseReferences(args[i])
		switch {
		case isRefs && !given:
			r = refs
			given = true
		case resp.EqualFold(args[i], "ids") && i+1 < len(args):
			n, ok := resp.ParseInt(args[i+1])
			i += 2
			switch {
			case !ok || n < 1:
				return r, nil, resp.Err("Number of IDs must be a positive integer")
			case n > int64(len(args)-i):
				return r, nil, resp.Err("The `numids` parameter must match the number of arguments")
			}
			ids = args[i:][:n]
			i += int(n) - 1
		default:
			return r, nil, command.ErrSyntax
		}
	}
	if ids == nil {
		return r, nil, command.ErrSyntax
	}
	return r, ids, nil
}

func doXDelEx(c *command.Call) { deleteEntries(c, c.Args[2:], nil) }

func doXAckDel(c *command.Call) { deleteEntries(c, c.Args[3:], c.Args[2]) }

// deleteEntries executes XDELEX or, if a group name is given, XACKDEL. XACKDEL first acknowledges
// each entry in that group, and skips entries that were not pending.
func deleteEntries(c *command.Call, args [][]byte, groupName []byte) {
	refs, args, err := parseDeletions(args)
	if c.ReplyIfError(err) {
		return
	}
	s := openStream(c, c.Args[1])
	if s == nil {
		return
	}
	var g *group
	if groupName != nil {
		g = s.group(groupName)
	}
	if !s.exists || (groupName != nil && g == nil) {
		c.W.Array(len(args))
		for range args {
			c.W.Int(entryMissing)
		}
		return
	}
	ids, err := parseStreamIDs(c, args)
	if c.ReplyIfError(err) {
		return
	}
	groups := s.groupsFor(refs)
	referenced, ok := findReferences(c, groups, g, ids)
	if !ok {
		return
	}
	oldLen := s.Len()
	var dropped []streamID
	c.W.Array(len(ids))
	for _, id := range ids {
		switch {
		case g != nil && !g.acknowledge(id):
			c.W.Int(entryMissing)
			continue
		case refs == onlyAcknowledged && referenced(id):
			c.W.Int(entryReferenced)
		// XACKDEL reports an acknowledged entry as deleted even if it was no longer in the stream.
		case s.remove(id) || g != nil:
			c.W.Int(entryDeleted)
		default:
			c.W.Int(entryMissing)
		}
		if refs == deleteReferences {
			dropped = append(dropped, id)
		}
	}
	dropPending(groups, sortedIDs(dropped))
	// Suppress the keyspace event if no entry was deleted.
	if s.Len() == oldLen {
		c.SetEvent(c.Args[1], command.Silent)
	}
	s.save()
}

// findReferences returns a function that reports whether any of the groups has yet to read or
// acknowledge one of ids. It ignores the pending entries of acknowledging, which is the group of
// XACKDEL or nil. ok is false if the command has exceeded its work limit.
func findReferences(
	c *command.Call, groups []*group, acknowledging *group, ids []streamID,
) (referenced func(streamID) bool, ok bool) {
	if len(groups) == 0 {
		return func(streamID) bool { return false }, true
	}
	sorted := sortedIDs(ids)
	isPending, steps := pendingInAny(slices.DeleteFunc(slices.Clone(groups), func(g *group) bool {
		return acknowledging != nil && g.number == acknowledging.number
	}), sorted)
	if !c.Enforces(command.FixWorkWeights) {
		steps = len(ids) * len(groups)
	}
	lastRead := lastReadByAll(groups)
	return func(id streamID) bool {
		i, _ := slices.BinarySearchFunc(sorted, id, streamID.compare)
		return lastRead.less(id) || isPending[i]
	}, c.MayWork(steps)
}
