package syntax

import (
	"slices"
	"strconv"
	"strings"
)

// Tokens matches the words of a request against args, and returns the tokens (literal words such as
// NX) that the request uses as options. Keys and values that merely look like tokens are not
// included. For example, the only token in "SET nx xx GET" is GET.
//
// Like the commands' own parsers, Tokens reads from left to right, accepts adjacent options in any
// order, and stops at the first word that does not match the syntax.
func Tokens(args []Arg, words [][]byte) []string {
	s := scanner{words: words, count: -1}
	s.sequence(args)
	return s.tokens
}

// A scanner matches the words of a request against a syntax tree, and collects the tokens that it
// encounters.
type scanner struct {
	words  [][]byte // words that have not been consumed yet
	tokens []string
	// count is the length of the next list if the previous argument specified it (as numkeys does),
	// and -1 otherwise.
	count int
}

// sequence consumes the words for args in order, except that a run of adjacent options may match in
// any order and any number of times.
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

// find returns the element of args whose leading token matches the next word, or nil if there is
// none.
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

// read consumes the words of one argument. If the argument is a list of unspecified length, the
// list ends at the first word that is a token of one of the following arguments.
func (s *scanner) read(a *Arg, following []Arg) {
	if a.Token != "" {
		s.tokens = append(s.tokens, a.Token)
		s.words = s.words[1:]
	}
	count := s.count
	s.count = -1
	for n := 1; a.Type != Token && len(s.words) > 0; n++ {
		remaining := len(s.words)
		s.readValue(a)
		ends := n == count || (count < 0 && s.find(following) != nil)
		// Also stop if nothing was consumed, because the loop would otherwise never end.
		if !a.Multiple || ends || len(s.words) == remaining {
			return
		}
	}
}

// readValue consumes one occurrence of a, not including its token. If a is a count such as numkeys,
// readValue stores it in s.count.
func (s *scanner) readValue(a *Arg) {
	switch a.Type {
	case Block:
		s.sequence(a.Args)
	case OneOf:
		if choice := s.find(a.Args); choice != nil {
			s.read(choice, nil)
			// If no token matches, the else branch reads the first alternative that can start with a
			// value, such as id in "(* | id)".
		} else if i := slices.IndexFunc(a.Args, func(a Arg) bool { return !a.isOption() }); i >= 0 {
			s.read(&a.Args[i], nil)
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
