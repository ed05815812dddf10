package stream

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// refuseArguments replies with the error for arguments that a subcommand does not have.
func refuseArguments(c *command.Call) {
	c.W.Errorf("ERR", "unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.",
		command.CString(c.Args[1], command.QuoteLimit), bytes.ToUpper(c.Args[0]))
}

// groupOrFail finds a group of a stream for XINFO and XGROUP. If there is none, it replies with an
// error and returns nil.
func (s *stream) groupOrFail(c *command.Call, name []byte) *group {
	g := s.group(name)
	if g == nil {
		c.W.Errorf("NOGROUP", "No such consumer group '%s' for key name '%s'",
			command.CString(name, command.QuoteLimit), command.QuotedKey(c.Args[2]))
	}
	return g
}

// groupOptions are the arguments of XGROUP CREATE and SETID after the ID.
type groupOptions struct {
	create bool  // MKSTREAM
	read   int64 // ENTRIESREAD
}

// entriesRead returns ENTRIESREAD for a group of s, which cannot have read more entries than were
// added. Older versions have stored any number.
func (o groupOptions) entriesRead(c *command.Call, s *stream) int64 {
	if c.PeerVersion < command.VersionOfCalls {
		return o.read
	}
	return min(o.read, s.added)
}

// entriesReadVersion is Spec.PeerVersionOf for XGROUP CREATE and SETID.
func entriesReadVersion(_ *command.Table, args [][]byte) int {
	for _, word := range args[5:] {
		if resp.EqualFold(word, "entriesread") {
			return command.VersionOfCalls
		}
	}
	return 0
}

// parseGroupOptions parses them. If something is wrong, it replies with an error and returns false.
func parseGroupOptions(c *command.Call, mayCreate bool) (o groupOptions, ok bool) {
	o.read = unknownRead
	for i := 5; i < len(c.Args); i++ {
		switch word := c.Args[i]; {
		case mayCreate && resp.EqualFold(word, "mkstream"):
			o.create = true
		case resp.EqualFold(word, "entriesread") && i+1 < len(c.Args):
			i++
			o.read, ok = parse.Int(c, c.Args[i])
			if !ok {
				return o, false
			}
			if o.read < 0 && o.read != unknownRead {
				c.W.Errorf("ERR", "value for ENTRIESREAD must be positive or -1")
				return o, false
			}
		default:
			refuseArguments(c)
			return o, false
		}
	}
	return o, true
}

// openForXGroup opens the stream of an XGROUP. If it does not exist, or has another type, openForXGroup
// replies with an error and returns nil.
func openForXGroup(c *command.Call, create bool) *stream {
	s := openStream(c, c.Args[2])
	if s != nil && !s.exists && !create {
		c.W.Errorf("ERR",
			"The XGROUP subcommand requires the key to exist. Note that for CREATE you may "+
				"want to use the MKSTREAM option to create an empty stream automatically.")
		return nil
	}
	return s
}

func doXGroupCreate(c *command.Call) {
	o, ok := parseGroupOptions(c, true)
	if !ok {
		return
	}
	s := openForXGroup(c, o.create)
	if s == nil {
		return
	}
	if len(c.Args) > 8 { // an option is repeated
		refuseArguments(c)
		return
	}
	last := s.last
	if string(c.Args[4]) != "$" {
		var err *resp.Error
		if last, err = parseStreamID(c.Args[4], 0); err != nil {
			c.W.Error(err)
			return
		}
	}
	if s.group(c.Args[3]) != nil {
		c.W.Errorf("BUSYGROUP", "Consumer Group name already exists")
		return
	}
	s.create(c.Args[3], last, o.entriesRead(c, s))
	c.W.OK()
}

func doXGroupSetID(c *command.Call) {
	o, ok := parseGroupOptions(c, false)
	if !ok {
		return
	}
	s := openForXGroup(c, false)
	if s == nil {
		return
	}
	g := s.groupOrFail(c, c.Args[3])
	if g == nil {
		return
	}
	if len(c.Args) > 7 { // an option is repeated
		refuseArguments(c)
		return
	}
	g.last, g.read = s.last, o.entriesRead(c, s)
	if string(c.Args[4]) != "$" {
		var err *resp.Error
		g.last, err = parseRangeEnd(c.Args[4], false, 0)
		if err != nil {
			c.W.Error(err)
			return
		}
	}
	g.save()
	c.W.OK()
}

func doXGroupDestroy(c *command.Call) {
	s := openForXGroup(c, false)
	if s == nil {
		return
	}
	g := s.group(c.Args[3])
	if g != nil {
		g.destroy()
	}
	c.W.Int(collection.OneIf(g != nil))
}

func doXGroupCreateConsumer(c *command.Call) {
	if s := openForXGroup(c, false); s != nil {
		if g := s.groupOrFail(c, c.Args[3]); g != nil {
			created := g.consumer(c.Args[4]) == nil
			if created {
				g.touchConsumer(c.Args[4], c.Now)
			}
			c.W.Int(collection.OneIf(created))
		}
	}
}

func doXGroupDelConsumer(c *command.Call) {
	if s := openForXGroup(c, false); s != nil {
		if g := s.groupOrFail(c, c.Args[3]); g != nil {
			pending := int64(0)
			if leaving := g.consumer(c.Args[4]); leaving != nil {
				pending = leaving.pending()
				leaving.remove()
			}
			c.W.Int(pending)
		}
	}
}

// openForXInfo opens the stream of an XINFO. If it does not exist, or has another type, openForXInfo
// replies with an error and returns nil.
func openForXInfo(c *command.Call) *stream {
	s := openStream(c, c.Args[2])
	if s != nil && !s.exists {
		c.W.Error(command.ErrNoKey)
		return nil
	}
	return s
}

func doXInfoConsumers(c *command.Call) {
	s := openForXInfo(c)
	if s == nil {
		return
	}
	g := s.groupOrFail(c, c.Args[3])
	if g == nil {
		return
	}
	w, all := c.W, g.consumers()
	w.Array(len(all))
	for _, x := range all {
		inactive := int64(-1)
		if x.active != -1 {
			inactive = c.Now - x.active
		}
		w.Map(4)
		w.BulkString("name")
		w.Bulk(x.name)
		w.BulkString("pending")
		w.Int(x.pending())
		w.BulkString("idle")
		w.Int(max(c.Now-x.seen, 0))
		w.BulkString("inactive")
		w.Int(inactive)
	}
}

func doXInfoGroups(c *command.Call) {
	s := openForXInfo(c)
	if s == nil {
		return
	}
	w, all := c.W, s.groups()
	w.Array(len(all))
	for _, g := range all {
		w.Map(6)
		w.BulkString("name")
		w.Bulk(g.name)
		w.BulkString("consumers")
		w.Int(g.count(g.key(sideConsumer, g.number)))
		w.BulkString("pending")
		w.Int(g.count(g.key(sidePending, g.number)))
		g.writeProgress(w)
	}
}

// writeProgress writes three pairs that XINFO GROUPS and XINFO STREAM have in common.
func (g *group) writeProgress(w *resp.Writer) {
	w.BulkString("last-delivered-id")
	writeStreamID(w, g.last)
	w.BulkString("entries-read")
	if g.read == unknownRead {
		w.Null()
	} else {
		w.Int(g.read)
	}
	w.BulkString("lag")
	g.writeLag(w)
}

func doXInfoStream(c *command.Call) {
	s := openForXInfo(c)
	if s == nil {
		return
	}
	full, count := len(c.Args) > 3, int64(10)
	switch options := c.Args[3:]; {
	case !full:
	case len(options) != 1 && len(options) != 3, !resp.EqualFold(options[0], "full"),
		len(options) == 3 && !resp.EqualFold(options[1], "count"):
		refuseArguments(c)
		return
	case len(options) == 3:
		var ok bool
		if count, ok = parse.Int(c, options[2]); !ok {
			return
		}
		if count < 0 {
			count = 10
		}
	}
	if full {
		c.W.Map(9)
	} else {
		c.W.Map(10)
	}
	s.writeInfo(c.W)
	if full {
		if count == 0 {
			count = -1
		}
		s.writeFull(c, count)
		return
	}
	c.W.BulkString("groups")
	c.W.Int(s.count([]byte{sideGroup}))
	for _, end := range []struct {
		name  string
		place int
	}{{"first-entry", 0}, {"last-entry", s.Len() - 1}} {
		c.W.BulkString(end.name)
		if s.Len() == 0 {
			c.W.Null()
		} else {
			s.writeEntry(c.W, s.At(end.place))
		}
	}
}

// writeInfo writes what all forms of XINFO STREAM begin with. The numbers about the radix tree are
// those of a Redis that has just added the entries.
func (s *stream) writeInfo(w *resp.Writer) {
	nodes := int64(s.Len()+entriesPerNode-1) / entriesPerNode
	w.BulkString("length")
	w.Int(int64(s.Len()))
	w.BulkString("radix-tree-keys")
	w.Int(nodes)
	w.BulkString("radix-tree-nodes")
	w.Int(nodes + 1)
	w.BulkString("last-generated-id")
	writeStreamID(w, s.last)
	w.BulkString("max-deleted-entry-id")
	writeStreamID(w, s.deleted)
	w.BulkString("entries-added")
	w.Int(s.added)
	w.BulkString("recorded-first-entry-id")
	writeStreamID(w, s.first())
}

// writeFull writes the rest of XINFO STREAM FULL, with at most count entries of each kind; -1: all.
func (s *stream) writeFull(c *command.Call, count int64) {
	w := c.W
	w.BulkString("entries")
	writeEntries(c, s, streamID{}, maxStreamID, count, false)
	all := s.groups()
	w.BulkString("groups")
	w.Array(len(all))
	for _, g := range all {
		w.Map(7)
		w.BulkString("name")
		w.Bulk(g.name)
		g.writeProgress(w)
		g.writePending(w, nil, count)
		consumers := g.consumers()
		w.BulkString("consumers")
		w.Array(len(consumers))
		for _, x := range consumers {
			w.Map(5)
			w.BulkString("name")
			w.Bulk(x.name)
			w.BulkString("seen-time")
			w.Int(x.seen)
			w.BulkString("active-time")
			w.Int(x.active)
			g.writePending(w, x, count)
		}
	}
}

// writePending writes the number of pending entries of a consumer, or of all if owner is nil, and
// the first ones.
func (g *group) writePending(w *resp.Writer, owner *consumer, count int64) {
	from, to := g.places(owner, streamID{}, maxStreamID)
	w.BulkString("pel-count")
	w.Int(int64(to - from))
	w.BulkString("pending")
	if count >= 0 {
		to = min(to, from+int(min(count, int64(to))))
	}
	w.Array(to - from)
	for i := from; i < to; i++ {
		p := g.pendingAt(i)
		if owner == nil {
			w.Array(4)
		} else {
			w.Array(3)
		}
		writeStreamID(w, p.id)
		if owner == nil {
			w.Bulk(g.nameOf(p.consumer))
		}
		w.Int(p.at)
		w.Int(p.times)
	}
}
