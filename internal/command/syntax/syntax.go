package syntax

import (
	"fmt"
	"strings"
)

// An Arg describes one argument of a command, or a group of arguments. Its fields correspond to
// those in a COMMAND DOCS reply.
type Arg struct {
	Name     string
	Type     Type
	Token    string // the literal word that introduces the argument, if any
	Optional bool
	Multiple bool
	Args     []Arg // the members of a Block, or the alternatives of a OneOf
}

// Type is the type of an argument, as reported by COMMAND DOCS.
type Type string

// Argument types.
const (
	Key     Type = "key"
	String  Type = "string"
	Integer Type = "integer"
	Time    Type = "unix-time"
	Pattern Type = "pattern"
	Token   Type = "pure-token"
	OneOf   Type = "oneof"
	Block   Type = "block"
)

// typeOfName maps argument names to their default type. All other names default to String. The map
// must not be modified.
var typeOfName = map[string]Type{
	"key": Key, "pattern": Pattern,
	"seconds": Integer, "milliseconds": Integer, "increment": Integer, "decrement": Integer,
	"count": Integer, "cursor": Integer, "protover": Integer,
	"unix-time-seconds": Time, "unix-time-milliseconds": Time,
}

// Parse parses the value of Spec.Syntax, whose notation resembles the synopsis in a manual page:
//
//	key            an argument whose type is implied by its name
//	name:integer   an argument with an explicit type
//	TOKEN          a literal word
//	TOKEN arg...   a literal word with arguments, inside [ ], ( ) or a choice
//	[ ... ]        an optional group
//	( ... )        a required group
//	a | b          a choice between a and b, inside [ ] or ( )
//	x...           one or more occurrences of x
//	name:[ ... ]   a named group, also written name:( ... )
//
// The position of the ellipsis determines whether a token is repeated. In "[GET pattern]...", GET
// precedes every pattern, whereas in "[ID id...]", ID appears only once.
func Parse(syntax string) ([]Arg, error) {
	p := syntaxParser{rest: syntax}
	args, err := p.sequence()
	if err == nil && p.rest != "" {
		err = fmt.Errorf("unexpected %q", p.rest)
	}
	return args, err
}

// Count returns the minimum number of words that a request needs in order to match args. variadic
// reports whether the request may have more. For a choice, the minimum is taken from the first
// alternative, and variadic is true if it is true for any alternative.
func Count(args []Arg) (minWords int, variadic bool) {
	for _, a := range args {
		words := 1
		nestedVariadic := false
		switch a.Type {
		case Block:
			words, nestedVariadic = Count(a.Args)
		case OneOf:
			words, _ = Count(a.Args[:1])
			_, nestedVariadic = Count(a.Args)
		}
		if a.Token != "" && a.Type != Token {
			words++
		}
		if !a.Optional {
			minWords += words
		}
		variadic = variadic || nestedVariadic || a.Optional || a.Multiple
	}
	return minWords, variadic
}

// syntaxParser is a recursive descent parser. rest is the input that has not been consumed yet.
type syntaxParser struct{ rest string }

func (p *syntaxParser) skipSpace() { p.rest = strings.TrimLeft(p.rest, " ") }

// consume consumes s if the input starts with it, and reports whether it did.
func (p *syntaxParser) consume(s string) bool {
	rest, ok := strings.CutPrefix(p.rest, s)
	p.rest = rest
	return ok
}

// word consumes and returns the input up to the next space or punctuation character.
func (p *syntaxParser) word() string {
	n := strings.IndexAny(p.rest+" ", " []()|:.")
	word := p.rest[:n]
	p.rest = p.rest[n:]
	return word
}

// sequence parses arguments until it reaches a closing bracket, a "|" or the end of the input.
func (p *syntaxParser) sequence() (args []Arg, err error) {
	for p.skipSpace(); p.rest != "" && !strings.ContainsAny(p.rest[:1], "])|"); p.skipSpace() {
		arg, err := p.item()
		if err != nil {
			return nil, err
		}
		args = append(args, arg)
	}
	return args, nil
}

// item parses a single argument, token or group, including a trailing ellipsis.
func (p *syntaxParser) item() (arg Arg, err error) {
	var name string
	if !strings.ContainsAny(p.rest[:1], "[(") {
		if name = p.word(); name == "" {
			return arg, fmt.Errorf("unexpected %q", p.rest)
		}
	}
	switch {
	// The item is a group, with or without a name.
	case name == "" || strings.HasPrefix(p.rest, ":[") || strings.HasPrefix(p.rest, ":("):
		p.consume(":")
		if arg, err = p.group(); err != nil {
			return arg, err
		}
		if name != "" {
			arg.Name = name
		}
	case name == strings.ToUpper(name):
		arg = Arg{Name: strings.ToLower(name), Type: Token, Token: name}
	default:
		arg = Arg{Name: name, Type: String}
		if t, ok := typeOfName[name]; ok {
			arg.Type = t
		}
		if p.consume(":") {
			arg.Type = Type(p.word())
		}
	}
	if !p.consume("...") {
		return arg, nil
	}
	// Multiple repeats only the arguments that follow the token. To repeat the token as well, wrap
	// the argument in a block.
	if arg.Token != "" {
		once := arg
		once.Optional = false
		arg = Arg{Name: arg.Name, Type: Block, Optional: arg.Optional, Args: []Arg{once}}
	}
	arg.Multiple = true
	return arg, nil
}

// group parses an expression in square brackets or parentheses.
func (p *syntaxParser) group() (Arg, error) {
	closing := ")"
	optional := false
	if p.consume("[") {
		closing = "]"
		optional = true
	} else {
		p.consume("(")
	}
	var choices []Arg
	for {
		items, err := p.sequence()
		if err != nil {
			return Arg{}, err
		}
		if len(items) == 0 {
			return Arg{}, fmt.Errorf("expected an argument before %q", p.rest)
		}
		choices = append(choices, join(items))
		if !p.consume("|") {
			break
		}
	}
	if !p.consume(closing) {
		return Arg{}, fmt.Errorf("missing %s before %q", closing, p.rest)
	}
	arg := choices[0]
	if len(choices) > 1 {
		arg = Arg{Name: "option", Type: OneOf, Args: choices}
	}
	arg.Optional = arg.Optional || optional
	return arg, nil
}

// join combines a sequence of items into a single Arg. If the sequence starts with a literal word,
// that word becomes the Token of the result.
func join(items []Arg) Arg {
	if len(items) == 1 {
		return items[0]
	}
	first := items[0]
	if first.Type != Token {
		return Arg{Name: first.Name, Type: Block, Args: items}
	}
	// A token with one required argument, as in "EX seconds", collapses into a single Arg.
	if len(items) == 2 && items[1].Token == "" && !items[1].Optional {
		arg := items[1]
		arg.Token = first.Token
		return arg
	}
	// A token with several arguments, as in "AUTH username password", introduces a block.
	return Arg{Name: first.Name, Type: Block, Token: first.Token, Args: items[1:]}
}

// Print formats args for display in help texts, in the style of the Redis documentation. The names
// of groups are omitted.
func Print(args []Arg) string {
	words := make([]string, len(args))
	for i := range args {
		words[i] = args[i].format()
	}
	return strings.Join(words, " ")
}

// format formats one argument for Print.
func (a *Arg) format() string {
	var text string
	switch a.Type {
	case Token:
		text = a.Token
	case Block:
		text = Print(a.Args)
	case OneOf:
		choices := make([]string, len(a.Args))
		for i := range a.Args {
			choices[i] = a.Args[i].format()
		}
		text = strings.Join(choices, " | ")
	default:
		text = a.Name
	}
	if a.Multiple {
		text += " [" + text + " ...]"
	}
	if a.Token != "" && a.Type != Token {
		if a.Type == OneOf {
			text = "<" + text + ">"
		}
		text = a.Token + " " + text
	}
	if a.Optional {
		text = "[" + text + "]"
	} else if a.Type == OneOf && a.Token == "" {
		text = "<" + text + ">"
	}
	return text
}
