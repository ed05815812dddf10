package stream

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements the subcommands of XGROUP, which manages a stream's consumer groups, and of
// XINFO, which describes a stream, its groups and their consumers. In both commands, the key is
// c.Args[2] and the group's name, if any, is c.Args[3].

// rejectArguments replies with the error that Redis returns when a subcommand has invalid
// arguments.
func rejectArguments(c *command.Call) {
	c.W.Errf("unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.",
		command.Quoted(c.Args[1]), bytes.ToUpper(c.Args[0]))
}

// namedGroup returns the group named in an XINFO or XGROUP request. If the group does not exist, it
// replies with an error and returns nil. It also returns nil if s is nil, which means that opening
// the stream has already failed.
func namedGroup(c *command.Call, s *stream) *group {
	if s == nil {
		return nil
	}
	g := s.group(c.Args[3])
	if g == nil {
		c.W.Errorf("NOGROUP", "No such consumer group '%s' for key name '%s'",
			command.Quoted(c.Args[3]), command.QuotedKey(c.Args[2]))
	}
	return g
}

// groupOptions holds the options that follow the ID in XGROUP CREATE and XGROUP SETID.
type groupOptions struct {
	create bool  // MKSTREAM
	read   int64 // ENTRIESREAD, which callers cap at the number of entries ever added
}

// parseGroupOptions parses the options of XGROUP CREATE or, if mayCreate is false, XGROUP SETID. If
// they are invalid, it replies with an error and returns false.
func parseGroupOptions(c *command.Call, mayCreate bool) (o groupOptions, ok bool) {
	o.read = unknownRead
	for i := 5; i < len(c.Args); i++ {
		switch word := parse.Keyword(c.Args[i]); {
		case mayCreate && word == "mkstream":
			o.create = true
		case word == "entriesread" && i+1 < len(c.Args):
			i++
			o.read, ok = parse.Int(c, c.Args[i])
			if !ok {
				return o, false
			}
			if o.read < unknownRead {
				c.W.Errf("value for ENTRIESREAD must be positive or -1")
				return o, false
			}
		default:
			rejectArguments(c)
			return o, false
		}
	}
	return o, true
}

// openForXGroup opens the stream for an XGROUP subcommand. It replies with an error and returns nil
// if the key holds another type, or if the stream does not exist and create is false.
func openForXGroup(c *command.Call, create bool) *stream {
	s := openStream(c, c.Args[2])
	if s != nil && !s.exists && !create {
		c.W.Errf(
			"The XGROUP subcommand requires the key to exist. Note that for CREATE you may " +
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
	if len(c.Args) > 8 { // an option was given twice
		rejectArguments(c)
		return
	}
	last := s.last
	if string(c.Args[4]) != "$" {
		var err *resp.Error
		last, err = parseStreamID(idArg(c, &c.Args[4]), 0)
		if c.ReplyIfError(err) {
			return
		}
	}
	if s.group(c.Args[3]) != nil {
		c.W.Errorf("BUSYGROUP", "Consumer Group name already exists")
		return
	}
	s.create(c.Args[3], last, min(o.read, s.added))
	c.W.OK()
}

func doXGroupSetID(c *command.Call) {
	o, ok := parseGroupOptions(c, false)
	if !ok {
		return
	}
	g := namedGroup(c, openForXGroup(c, false))
	if g == nil {
		return
	}
	if len(c.Args) > 7 { // an option was given twice
		rejectArguments(c)
		return
	}
	// The ID "$" stands for the stream's last ID. Any other ID overrides this below.
	g.last = g.stream.last
	g.read = min(o.read, g.added)
	if string(c.Args[4]) != "$" {
		var err *resp.Error
		g.last, err = parseRangeBound(idArg(c, &c.Args[4]), false, 0)
		if c.ReplyIfError(err) {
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
	if g := namedGroup(c, openForXGroup(c, false)); g != nil {
		created := g.consumer(c.Args[4]) == nil
		if created {
			g.touchConsumer(c.Args[4], c.Now)
		}
		c.W.Int(collection.OneIf(created))
	}
}

// doXGroupDelConsumer executes XGROUP DELCONSUMER. It replies with the number of pending entries
// that the consumer owned, which are removed along with it.
func doXGroupDelConsumer(c *command.Call) {
	if g := namedGroup(c, openForXGroup(c, false)); g != nil {
		pending := int64(0)
		if member := g.consumer(c.Args[4]); member != nil {
			pending = member.pending()
			if !c.MayWork(recordSteps * int(pending)) {
				return
			}
			member.remove()
		}
		c.W.Int(pending)
	}
}

// openExisting opens a stream that must already exist. If the key is missing or holds another type,
// it replies with an error and returns nil.
func openExisting(c *command.Call, key []byte) *stream {
	s := openStream(c, key)
	if s != nil && !s.exists {
		c.W.Error(command.ErrNoKey)
		return nil
	}
	return s
}

func doXInfoConsumers(c *command.Call) {
	g := namedGroup(c, openExisting(c, c.Args[2]))
	if g == nil {
		return
	}
	w := c.W
	all := g.consumers()
	w.Array(len(all))
	for _, x := range all {
		inactive := int64(-1)
		if x.active != -1 {
			inactive = c.Now - x.active
		}
		w.Pairs("name", x.name, "pending", x.pending(), "idle", x.idle(c, c.Args[2]), "inactive", inactive)
	}
}

func doXInfoGroups(c *command.Call) {
	s := openExisting(c, c.Args[2])
	if s == nil {
		return
	}
	w := c.W
	all := s.groups()
	w.Array(len(all))
	for _, g := range all {
		w.Pairs(
			"name", g.name,
			"consumers", g.count(g.groupKey(sideConsumer)),
			"pending", g.count(g.groupKey(sidePending)),
			"last-delivered-id", g.last,
			"entries-read", knownOrNull(g.read),
			"lag", g.lag(),
		)
	}
}

// knownOrNull converts a count of entries read to a reply value, which is nil for unknownRead.
func knownOrNull(read int64) any {
	if read == unknownRead {
		return nil
	}
	return read
}

// doXInfoStream executes XINFO STREAM. By default, it returns a summary with the first and last
// entries. FULL lists up to COUNT entries and describes each group, and REQUESTS lists the
// idempotent requests instead (see producers.go).
func doXInfoStream(c *command.Call) {
	s := openExisting(c, c.Args[2])
	if s == nil {
		return
	}
	full := len(c.Args) > 3
	count := int64(10)
	switch options := c.Args[3:]; {
	case !full, len(options) == 1 && resp.EqualFold(options[0], "full"):
	case len(options) == 1 && resp.EqualFold(options[0], "requests"):
		s.producers(c.Now).writeRequests(c)
		return
	case len(options) == 3 && resp.EqualFold(options[0], "full") && resp.EqualFold(options[1], "count"):
		n, ok := parse.Int(c, options[2])
		if !ok {
			return
		}
		if n >= 0 {
			count = cmp.Or(n, -1) // 0 means all
		}
	default:
		rejectArguments(c)
		return
	}
	var details []any
	if full {
		details = []any{
			"entries", func() { writeEntries(c, s, streamID{}, maxStreamID, count, false) },
			"groups", func() { s.writeGroups(c, count) },
		}
	} else {
		details = []any{
			"groups", s.count([]byte{sideGroup}),
			"first-entry", func() { s.writeEntryAt(c.W, 0) },
			"last-entry", func() { s.writeEntryAt(c.W, s.Len()-1) },
		}
	}
	c.W.Pairs(slices.Concat(s.info(), s.producers(c.Now).info(c), details)...)
}

// info returns the name-value pairs that begin the reply to XINFO STREAM, with or without FULL.
// VegaDB does not use a radix tree, so the radix tree statistics are the values that Redis would
// report if it had just added the entries.
func (s *stream) info() []any {
	nodes := (s.Len() + entriesPerNode - 1) / entriesPerNode
	return []any{
		"length", s.Len(),
		"radix-tree-keys", nodes,
		"radix-tree-nodes", nodes + 1,
		"last-generated-id", s.last,
		"max-deleted-entry-id", s.deleted,
		"entries-added", s.added,
		"recorded-first-entry-id", s.first(),
	}
}

// writeEntryAt writes the entry at the given position, or null if the stream is empty.
func (s *stream) writeEntryAt(w *resp.Writer, pos int) {
	if s.Len() == 0 {
		w.Null()
		return
	}
	s.writeEntry(w, s.At(pos))
}

// writeGroups writes the groups for XINFO STREAM FULL. It lists at most count pending entries per
// group, or all of them if count is -1.
func (s *stream) writeGroups(c *command.Call, count int64) {
	w := c.W
	all := s.groups()
	w.Array(len(all))
	for _, g := range all {
		w.Pairs(
			"name", g.name,
			"last-delivered-id", g.last,
			"entries-read", knownOrNull(g.read),
			"lag", g.lag(),
			"pel-count", g.count(g.groupKey(sidePending)),
			"nacked-count", g.count(g.groupKey(sideOwned, noConsumer)),
			"pending", func() { g.writePending(w, nil, count) },
			"consumers", func() { g.writeConsumers(c, count) },
		)
	}
}

// writeConsumers writes a group's consumers for XINFO STREAM FULL. It lists at most count pending
// entries per consumer, or all of them if count is -1.
func (g *group) writeConsumers(c *command.Call, count int64) {
	w := c.W
	all := g.consumers()
	w.Array(len(all))
	for _, x := range all {
		w.Pairs(
			"name", x.name,
			"seen-time", x.lastSeen(c, c.Args[2]),
			"active-time", x.active,
			"pel-count", x.pending(),
			"pending", func() { g.writePending(w, x, count) },
		)
	}
}

// writePending writes the first count pending entries of owner, or of the whole group if owner is
// nil.
func (g *group) writePending(w *resp.Writer, owner *consumer, count int64) {
	from, to := g.positions(owner, streamID{}, maxStreamID)
	to = limitEnd(from, to, count)
	g.addWork(to - from)
	w.Array(to - from)
	for i := from; i < to; i++ {
		if p := g.pendingAt(i); owner == nil {
			w.List(p.id, g.nameOf(p.consumer), p.delivered(), p.deliveries)
		} else {
			w.List(p.id, p.deliveredAt, p.deliveries)
		}
	}
}
