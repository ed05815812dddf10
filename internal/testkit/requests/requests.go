package requests

import (
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/syntax"
)

// Values holds the arguments from which requests are built. Members and fields are named "a", and
// destination keys "{m}result".
type Values struct {
	Key         string
	Number      string // used for counts, offsets and lengths
	IsJSON      bool   // values must be valid JSON
	Repetitions int    // of each argument that may occur multiple times
}

// For returns a request without options, one with all options, and one for each single option or
// alternative. For "CMD key [A] [B]", these are "CMD key", "CMD key A B", "CMD key A" and "CMD key B".
func For(spec *command.Spec, v Values) [][]string {
	options := 0
	build := func(option int) []string {
		b := builder{Values: v, option: option}
		words := append(strings.Split(spec.FullName(), "|"), b.list(spec.Args)...)
		options = max(options, b.seen)
		return words
	}
	all := [][]string{build(0), build(-1)}
	// The number of options is not known in advance, so the bound grows as they are visited.
	for option := 1; option <= options; option++ {
		all = append(all, build(option))
	}
	return all
}

// A builder generates one request by walking the syntax tree of a command's arguments. Optional
// arguments and alternatives are numbered from 1 in the order visited.
type builder struct {
	Values
	// option is the number of the optional argument or alternative to use. Zero selects none, and
	// -1 selects all optional arguments.
	option int
	seen   int // optional arguments and alternatives visited so far
}

// words returns the words for one argument. An argument that may occur multiple times is emitted
// Repetitions times.
func (s *builder) words(a syntax.Arg) []string {
	if a.Optional {
		s.seen++
		if s.option != s.seen && s.option != -1 {
			return nil
		}
	}
	var words []string
	if a.Token != "" {
		words = append(words, a.Token)
	}
	var value []string
	switch a.Type {
	case syntax.Token:
	case syntax.Block:
		value = s.list(a.Args)
	case syntax.OneOf:
		chosen := a.Args[0]
		for _, other := range a.Args[1:] {
			s.seen++
			if s.option == s.seen {
				chosen = other
			}
		}
		value = s.words(chosen)
	default:
		value = []string{s.word(a)}
	}
	if !a.Multiple {
		return append(words, value...)
	}
	return append(words, slices.Repeat(value, s.Repetitions)...)
}

func (s *builder) list(args []syntax.Arg) (words []string) {
	for _, a := range args {
		words = append(words, s.words(a)...)
	}
	return words
}

// plainWords maps an argument's name to a value that keeps the request valid. It must not be
// modified.
var plainWords = map[string]string{
	"timeout": "0.001", "milliseconds": "1", "cursor": "0", "min": "-inf", "max": "+inf", "id": "1", "encoding": "u8",
	"min-idle-time": "0", "longitude": "1", "latitude": "1", "score": "1", "bit": "1", "weight": "1", "unit": "km",
	"numreplicas": "0", "numlocal": "0", "script": "return {unpack(ARGV)}", "path": "$..*",
}

// word returns a value for a single argument, chosen by its type and name.
func (s *builder) word(a syntax.Arg) string {
	switch {
	case a.Type == syntax.Key && (strings.HasPrefix(a.Name, "dest") || a.Name == "dst" || a.Name == "newkey"):
		return "{m}result"
	case a.Type == syntax.Key:
		return s.Key
	case a.Name == "numkeys" || a.Name == "numfields" || a.Name == "numids":
		return strconv.Itoa(s.Repetitions)
	case plainWords[a.Name] != "":
		return plainWords[a.Name]
	case s.IsJSON && a.Type == syntax.String && a.Name == "value":
		return `"a"`
	case a.Name == "start":
		return "0"
	// In SORT, GET # returns the element itself.
	case a.Type == syntax.Pattern && a.Token == "GET":
		return "#"
	case a.Type == syntax.Pattern:
		return "*"
	case a.Type == syntax.String && a.Name != "end" && a.Name != "offset":
		return "a"
	}
	return s.Number
}
