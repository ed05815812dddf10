package command

import "fmt"

// Table holds all commands. It never changes, so all goroutines may share it. Package types builds it.
type Table struct {
	commands []*Spec // top-level commands
	byID     []*Spec // commands and subcommands
	index    *nameIndex
}

// NewTable checks the specs and computes the derived fields. An invalid spec is a programming error; every
// test of this package finds it.
func NewTable(groups ...[]*Spec) *Table {
	t := &Table{}
	for _, group := range groups {
		for _, s := range group {
			t.commands = append(t.commands, s)
			t.add(s)
			for _, sub := range s.Subs {
				sub.Parent = s
				t.add(sub)
			}
		}
	}
	t.index = newNameIndex(t.commands)
	return t
}

func (t *Table) add(s *Spec) {
	s.ID = uint16(len(t.byID))
	t.byID = append(t.byID, s)
	s.derive()
	if v := s.Variant; v != nil {
		v.ID, v.Name, v.Arity, v.Group = s.ID, s.Name, s.Arity, s.Group
		v.derive()
	}
	if s.Merge != MergeNone {
		s.LastKey = -1
	}
	if s.Parent != nil {
		s.Group = s.Parent.Group
		if s.Categories == "" {
			s.Categories = s.Parent.Categories
		}
	}
	s.Access = s.deriveAccess()
	if s.Variant != nil {
		s.Variant.Access = s.Variant.deriveAccess()
	}
	args, err := parseSyntax(s.Syntax)
	if err != nil {
		panic(fmt.Sprintf("command: syntax of %s: %v", s.FullName(), err))
	}
	s.Args = args
	if err := s.check(); err != nil {
		panic(fmt.Sprintf("command: %s: %v", s.FullName(), err))
	}
}

// derive computes how a command is executed, and the usual keys.
func (s *Spec) derive() {
	if s.Do != nil {
		if s.Kind = KindRead; s.Flags&FlagWrite != 0 {
			s.Kind, s.Encode, s.Reply = KindWrite, encodeCall, replyCall
		}
	}
	if s.KeyFlags != "" && s.FirstKey == 0 && s.FindKeys == nil { // the usual case: one key, first argument
		s.FirstKey, s.LastKey, s.KeyStep = 1, 1, 1
	}
}

func (s *Spec) check() error {
	if s.Parent == nil {
		if s.Name == "" {
			return fmt.Errorf("a command has a name")
		}
		for _, c := range s.Name {
			if (c < 'a' || c > 'z') && c != '_' {
				return fmt.Errorf("a name consists of lower-case letters and underscores")
			}
		}
	}
	switch s.Kind {
	case KindRead:
		if s.Read == nil && s.Do == nil || s.KeyFlags == "" || s.Flags&FlagReadOnly == 0 {
			return fmt.Errorf("a read has a key, a Read function and FlagReadOnly")
		}
	case KindWrite:
		if s.Encode == nil || s.KeyFlags == "" || s.Flags&FlagWrite == 0 || (s.Reply == nil) != (s.Merge != MergeNone) {
			return fmt.Errorf("a write has a key, an Encode function, FlagWrite, and Reply or Merge")
		}
	}
	return nil
}
