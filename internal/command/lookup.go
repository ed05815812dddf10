package command

import "strings"

// Lookup finds a command by its name, in upper or lower case. It returns nil if there is none.
func (t *Table) Lookup(name []byte) *Spec { return t.index.Find(name) }

// All returns every command, without subcommands, in the order of the table. The slice must not be changed.
func (t *Table) All() []*Spec { return t.commands }

// MaxID returns the greatest ID of a command or subcommand.
func (t *Table) MaxID() int { return len(t.byID) - 1 }

// ByID returns the command or subcommand with this ID. The ID must be valid.
func (t *Table) ByID(id uint16) *Spec { return t.byID[id] }

// Find finds a command, or a subcommand by a name like "client|list". It returns nil if there is none.
func (t *Table) Find(fullName string) *Spec {
	name, sub, isSub := strings.Cut(fullName, "|")
	s := t.Lookup([]byte(name))
	if s == nil || !isSub {
		return s
	}
	return s.Sub([]byte(sub))
}
