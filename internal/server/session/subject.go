package session

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// Subject records the first few scripts and keys used by a request or a batch of pipelined
// requests, for the slow log. By the time a request turns out to be slow, its arguments are no
// longer available, so Subject copies the names in advance. It uses a fixed-size array to avoid
// allocating.
type Subject struct {
	spec *command.Spec // the last request's command, if it had only one
	name string        // the last request's name, if it had several commands

	size    int       // number of bytes used in items
	full    bool      // no more items fit
	partial bool      // a request in the batch was skipped
	items   [256]byte // each item is a kind byte, a length byte and a name
}

// The kinds of items.
const (
	itemScript = iota
	itemKey
	itemTruncatedKey
)

const (
	itemHeaderBytes = 2
	maxItemBytes    = 128 // same as the argument limit in Redis's slow log
)

// Reset empties the subject.
func (s *Subject) Reset() {
	s.spec = nil
	s.name = ""
	s.size = 0
	s.full = false
	s.partial = false
}

// addToBatch adds a request that completed immediately. Commands that are always fast are skipped
// unless they come first, so that a pipeline of GETs copies only one key.
func (s *Subject) addToBatch(r *request.Request, out *request.Reply) {
	if s.size > 0 && isAlwaysFast(r) {
		s.partial = true
		return
	}
	if out.Script != "" {
		s.addItem(itemScript, []byte(out.Script))
		out.Script = ""
	}
	s.add(r)
}

// addRun is like addToBatch for each command that a request.Runner has executed.
func (s *Subject) addRun(commands []request.Command) {
	for i := range commands {
		if c := &commands[i]; s.full || (s.size > 0 && isFast(c.Spec)) {
			s.partial = true
		} else {
			s.spec = c.Spec
			s.addCommand(c)
		}
	}
}

// isAlwaysFast reports whether r is a single native operation, a SET or a command that is flagged
// as fast.
func isAlwaysFast(r *request.Request) bool {
	if r.Form != request.Single {
		return r.Form == request.SingleOp
	}
	return isFast(r.FirstSpec())
}

func isFast(spec *command.Spec) bool {
	return spec.Flags&command.FlagFast != 0 || spec.Tag == command.TagSet
}

// add records the name of r and as many of its scripts and keys as fit.
func (s *Subject) add(r *request.Request) {
	switch {
	case r.Form == request.Single:
		s.spec = r.FirstSpec()
	case r.Bundled:
		s.name = "pipeline"
	case len(r.Commands) > 0:
		s.name = "exec"
	}
	if len(r.Commands) > 1 {
		s.addFirstScript(r.Commands)
	}
	for i := 0; i < len(r.Ops) && !s.full; i++ {
		s.addItem(itemKey, r.Ops[i].Key)
	}
	for i := 0; i < len(r.Commands) && !s.full; i++ {
		s.addCommand(&r.Commands[i])
	}
}

// addFirstScript adds the first script in a transaction ahead of any keys, so that the keys of
// earlier commands cannot crowd it out.
func (s *Subject) addFirstScript(commands []request.Command) {
	for i := range commands {
		if c := &commands[i]; namesScript(c) {
			s.addItem(itemScript, c.Args[1])
			return
		}
	}
}

func (s *Subject) addCommand(c *request.Command) {
	if c.Spec.OneKey() {
		s.addItem(itemKey, c.Args[1])
		return
	}
	if namesScript(c) {
		s.addItem(itemScript, c.Args[1])
	}
	keys := c.KeyList()
	for i := 0; i < keys.Len() && !s.full; i++ {
		s.addItem(itemKey, keys.At(i))
	}
}

// namesScript reports whether the command's first argument is a script digest or a function name.
// Script source is never recorded, because it may contain values.
func namesScript(c *request.Command) bool {
	return c.Spec.IsScript() && !c.Spec.Has(command.ScriptBySource)
}

// addItem appends an item, truncating its name to maxItemBytes. If the item does not fit, addItem
// marks the subject as full instead.
func (s *Subject) addItem(kind byte, name []byte) {
	if kind == itemKey && len(name) > maxItemBytes {
		kind = itemTruncatedKey
	}
	name = name[:min(len(name), maxItemBytes)]
	free := s.items[s.size:]
	if itemHeaderBytes+len(name) > len(free) {
		s.full = true
		return
	}
	free[0] = kind
	free[1] = byte(len(name))
	s.size += itemHeaderBytes + copy(free[itemHeaderBytes:], name)
}

// Describe returns a command log entry with the given name that lists each recorded script and key
// once.
func (s *Subject) Describe(name string) (c metrics.LoggedCommand) {
	c.Command = name
	c.MoreKeys = s.full || s.partial
	for rest := s.items[:s.size]; len(rest) > 0; {
		kind := rest[0]
		// rest[1] is the length of the name that follows the header.
		item := bytes.Clone(rest[itemHeaderBytes:][:rest[1]])
		rest = rest[itemHeaderBytes+len(item):]
		if kind == itemScript {
			addScript(&c, resp.OneLine(item))
			continue
		}
		key := wire.SlowKey{Name: metrics.KeyName(item), Stored: item, Cut: kind == itemTruncatedKey}
		if key.Cut {
			key.Name += "…"
		}
		if !slices.ContainsFunc(c.Keys, func(other wire.SlowKey) bool { return other.Name == key.Name }) {
			c.Keys = append(c.Keys, key)
		}
	}
	return c
}

// addScript adds name to c.Scripts, unless it is empty or already listed.
func addScript(c *metrics.LoggedCommand, name string) {
	if name != "" && !slices.Contains(c.Scripts, name) {
		c.Scripts = append(c.Scripts, name)
	}
}

// innerName returns the name of the last request, ignoring any envelope that it was forwarded in.
// It returns "" for a native operation.
func (s *Subject) innerName() string {
	if s.spec != nil {
		return s.spec.FullName()
	}
	return s.name
}
