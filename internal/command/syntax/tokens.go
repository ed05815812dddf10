package syntax

import (
	"slices"
	"strconv"
	"strings"
)

// Tokens returns the tokens of args that the words of a request use as options. A key or a value
// that only looks like a token is not among them: SET nx xx GET has only GET.
//
// Like the parsers of the commands, Tokens reads from left to right, accepts neighbouring options
// in any order, and stops at a word that fits nowhere.
func Tokens(args []Arg, words [][]byte) []string {
	s := scanner{words: words, count: -1}
	s.sequence(args)
	return s.tokens
}

type scanner struct {
	words  [][]byte // not read yet
	tokens []string
	count  int // of the next list, if the previous argument has given it (numkeys); otherwise -1
}

func (s *scanner) sequence(args []Arg) {
	for len(args) > 0 && len(s.words) > 0 {
		n := 0
		for n < len(args) && args[n].isOption() {
			n++
		}
		if n == 0 {
			s.read(&args[0], args[1:])
			n = 1
		} else {
			for option := s.find(args[:n]); option != nil; option = s.find(args[:n]) {
				s.read(option, args)
			}
		}
		args = args[n:]
	}
}

// find returns the argument that starts with the next word as its token, or nil.
func (s *scanner) find(args []Arg) *Arg {
	for i := 0; i < len(args) && len(s.words) > 0; i++ {
		a := &args[i]
		switch {
		case a.Token != "":
			if strings.EqualFold(a.Token, string(s.words[0])) {
				return a
			}
		case a.Type == OneOf && s.find(a.Args) != nil, a.Type == Block && s.find(a.Args[:1]) != nil:
			return a
		}
	}
	return nil
}

// read reads one argument. A list without a count ends at a token of the following arguments.
func (s *scanner) read(a *Arg, following []Arg) {
	if a.Token != "" {
		s.tokens = append(s.tokens, a.Token)
		s.words = s.words[1:]
	}
	count := s.count
	s.count = -1
	for n := 1; a.Type != Token && len(s.words) > 0; n++ {
		left := len(s.words)
		s.readValue(a)
		ends := n == count || (count < 0 && s.find(following) != nil)
		if !a.Multiple || ends || len(s.words) == left {
			return
		}
	}
}

func (s *scanner) readValue(a *Arg) {
	switch a.Type {
	case Block:
		s.sequence(a.Args)
	case OneOf:
		if choice := s.find(a.Args); choice != nil {
			s.read(choice, nil)
		} else if at := slices.IndexFunc(a.Args, func(a Arg) bool { return !a.isOption() }); at >= 0 {
			s.read(&a.Args[at], nil)
		}
	default:
		if count, err := strconv.Atoi(string(s.words[0])); err == nil && strings.HasPrefix(a.Name, "num") {
			s.count = count
		}
		s.words = s.words[1:]
	}
}

// isOption reports whether an argument always starts with a token.
func (a *Arg) isOption() bool {
	switch {
	case a.Token != "":
		return true
	case a.Type == Block:
		return a.Args[0].isOption() && !a.Args[0].Optional
	}
	return a.Type == OneOf && !slices.ContainsFunc(a.Args, func(a Arg) bool { return !a.isOption() })
}
