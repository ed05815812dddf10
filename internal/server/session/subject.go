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

// Subject has the first scripts and keys of a request or a pipelined batch, for the slow log. The arguments are
// gone by the time a request turns out to be slow, so a Subject copies these names, without an allocation.
type Subject struct {
	spec *command.Spec // of the last request, if that is a single command
	name string        // of the last request, if that has several commands

	size    int       // the used part of items
	full    bool      // nothing more is added
	partial bool      // a request of the batch was left out
	items   [256]byte // each is a kind, a length and a name
}

// The kinds of items.
const (
	itemScript = iota
	itemKey
	itemCutKey
)

const (
	itemHeaderBytes = 2
	maxItemBytes    = 128 // as for an argument in the slow log of Redis
)

// Reset empties the subject.
func (s *Subject) Reset() {
	s.spec = nil
	s.name = ""
	s.size = 0
	s.full = false
	s.partial = false
}

// addToBatch adds a request that was answered immediately. Except for the first one, it leaves out the commands
// that are always fast, so that a pipeline of GETs copies one key.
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

func isAlwaysFast(r *request.Request) bool {
	if r.Form != request.Single {
		return r.Form == request.SingleOp
	}
	spec := r.FirstSpec()
	return spec.Flags&command.FlagFast != 0 || spec.Tag == command.TagSet
}

func (s *Subject) add(r *request.Request) {
	switch {
	case r.Form == request.Single:
		s.spec = r.FirstSpec()
	case r.IsBundle():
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

// addFirstScript keeps the keys of earlier commands from crowding out a transaction's script.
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

// namesScript reports whether the first argument is a digest or a function's name. A source may contain values.
func namesScript(c *request.Command) bool {
	return c.Spec.IsScript() && !c.Spec.Has(command.ScriptBySource)
}

func (s *Subject) addItem(kind byte, name []byte) {
	if kind == itemKey && len(name) > maxItemBytes {
		kind = itemCutKey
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

// Describe returns the entry of a command log, with each script and key once.
func (s *Subject) Describe(name string) (c metrics.LoggedCommand) {
	c.Command = name
	c.MoreKeys = s.full || s.partial
	for rest := s.items[:s.size]; len(rest) > 0; {
		kind := rest[0]
		item := bytes.Clone(rest[itemHeaderBytes:][:rest[1]])
		rest = rest[itemHeaderBytes+len(item):]
		if kind == itemScript {
			addScript(&c, resp.OneLine(item))
			continue
		}
		key := wire.SlowKey{Name: metrics.KeyName(item), Stored: item, Cut: kind == itemCutKey}
		if key.Cut {
			key.Name += "…"
		}
		if !slices.ContainsFunc(c.Keys, func(other wire.SlowKey) bool { return other.Name == key.Name }) {
			c.Keys = append(c.Keys, key)
		}
	}
	return c
}

func addScript(c *metrics.LoggedCommand, name string) {
	if name != "" && !slices.Contains(c.Scripts, name) {
		c.Scripts = append(c.Scripts, name)
	}
}

// innerName returns the name of the last request without its envelope, or "" for a native operation.
func (s *Subject) innerName() string {
	if s.spec != nil {
		return s.spec.FullName()
	}
	return s.name
}
