package syntax

import (
	"fmt"
	"strings"
)

// Arg describes an argument, as in COMMAND DOCS.
type Arg struct {
	Name     string
	Type     Type
	Token    string // the literal word that introduces the argument, if any
	Optional bool
	Multiple bool
	Args     []Arg // of a block or a choice
}

// Type is the type of an argument, as in COMMAND DOCS.
type Type string

// The types of arguments.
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

// typeOfName lists the argument names whose type is not string. Read only.
var typeOfName = map[string]Type{
	"key": Key, "pattern": Pattern,
	"seconds": Integer, "milliseconds": Integer, "increment": Integer, "decrement": Integer,
	"count": Integer, "cursor": Integer, "protover": Integer,
	"unix-time-seconds": Time, "unix-time-milliseconds": Time,
}

// Parse reads Spec.Syntax, which uses the notation of manuals:
//
//	key            an argument; its type follows from its name, or name:integer
//	TOKEN          a literal word
//	TOKEN arg...   a literal word with arguments, inside [ ], ( ) or a choice
//	[ ... ]        may be left out
//	( ... )        belongs together
//	a | b          either a or b, inside [ ] or ( )
//	x...           may be repeated: [GET pattern]... with its token, [ID id...] without
//	name:[ ... ]   names a group, as does name:( ... )
func Parse(syntax string) ([]Arg, error) {
	p := syntaxParser{rest: syntax}
	args, err := p.sequence()
	if err == nil && p.rest != "" {
		err = fmt.Errorf("unexpected %q", p.rest)
	}
	return args, err
}

// Count returns how many words a request needs for args, and whether it may have more. A choice needs the
// words of its first alternative, and may have more if any alternative may.
func Count(args []Arg) (least int, more bool) {
	for _, a := range args {
		words := 1
		open := false
		switch a.Type {
		case Block:
			words, open = Count(a.Args)
		case OneOf:
			words, _ = Count(a.Args[:1])
			_, open = Count(a.Args)
		}
		if a.Token != "" && a.Type != Token {
			words++
		}
		if !a.Optional {
			least += words
		}
		more = more || open || a.Optional || a.Multiple
	}
	return least, more
}

type syntaxParser struct{ rest string }

func (p *syntaxParser) skipSpace() { p.rest = strings.TrimLeft(p.rest, " ") }

// take removes s from the start of the input if it is there.
func (p *syntaxParser) take(s string) bool {
	rest, ok := strings.CutPrefix(p.rest, s)
	p.rest = rest
	return ok
}

func (p *syntaxParser) word() string {
	n := strings.IndexAny(p.rest+" ", " []()|:.")
	word := p.rest[:n]
	p.rest = p.rest[n:]
	return word
}

// sequence reads arguments up to a closing bracket, a | or the end.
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

func (p *syntaxParser) item() (arg Arg, err error) {
	var name string
	if !strings.ContainsAny(p.rest[:1], "[(") {
		if name = p.word(); name == "" {
			return arg, fmt.Errorf("unexpected %q", p.rest)
		}
	}
	switch {
	case name == "" || strings.HasPrefix(p.rest, ":[") || strings.HasPrefix(p.rest, ":("):
		p.take(":")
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
		if p.take(":") {
			arg.Type = Type(p.word())
		}
	}
	if !p.take("...") {
		return arg, nil
	}
	if arg.Token != "" { // Multiple alone would repeat only what follows the token
		once := arg
		once.Optional = false
		arg = Arg{Name: arg.Name, Type: Block, Optional: arg.Optional, Args: []Arg{once}}
	}
	arg.Multiple = true
	return arg, nil
}

// group reads an expression in brackets.
func (p *syntaxParser) group() (Arg, error) {
	closing := ")"
	optional := false
	if p.take("[") {
		closing = "]"
		optional = true
	} else {
		p.take("(")
	}
	var choices []Arg
	for {
		items, err := p.sequence()
		if err != nil {
			return Arg{}, err
		}
		if len(items) == 0 {
			return Arg{}, fmt.Errorf("nothing before %q", p.rest)
		}
		choices = append(choices, join(items))
		if !p.take("|") {
			break
		}
	}
	if !p.take(closing) {
		return Arg{}, fmt.Errorf("no %s before %q", closing, p.rest)
	}
	arg := choices[0]
	if len(choices) > 1 {
		arg = Arg{Name: "option", Type: OneOf, Args: choices}
	}
	arg.Optional = arg.Optional || optional
	return arg, nil
}

// join combines a sequence into one argument: a token with its arguments, or a block.
func join(items []Arg) Arg {
	if len(items) == 1 {
		return items[0]
	}
	first := items[0]
	if first.Type != Token {
		return Arg{Name: first.Name, Type: Block, Args: items}
	}
	if len(items) == 2 && items[1].Token == "" && !items[1].Optional {
		arg := items[1]
		arg.Token = first.Token
		return arg
	}
	return Arg{Name: first.Name, Type: Block, Token: first.Token, Args: items[1:]}
}

// Print prints arguments in the notation of manuals, without the names of groups.
func Print(args []Arg) string {
	words := make([]string, len(args))
	for i := range args {
		words[i] = args[i].plain()
	}
	return strings.Join(words, " ")
}

func (a *Arg) plain() string {
	var text string
	switch a.Type {
	case Token:
		text = a.Token
	case Block:
		text = Print(a.Args)
	case OneOf:
		choices := make([]string, len(a.Args))
		for i := range a.Args {
			choices[i] = a.Args[i].plain()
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
