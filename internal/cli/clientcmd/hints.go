package clientcmd

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command/syntax"
)

// This file computes the inline hints that the shell shows while the user is typing a command. It
// starts from the command's argument syntax, consumes the words typed so far, and prints the syntax
// that remains. With a simplified syntax for SET:
//
//	typed        remaining
//	SET          key value [NX|XX] [EX seconds]
//	SET k v      [NX|XX] [EX seconds]
//	SET k v EX   seconds [NX|XX]
//
// The syntax is a tree of syntax.Arg values, as in a COMMAND DOCS reply. An argument's Token is the
// keyword that introduces it, such as EX. A OneOf holds alternatives, such as NX|XX, and a Block
// holds a sequence, such as "field value". Tab completion uses the same code to find the keywords
// that may come next.

// hint returns the syntax of the arguments that may follow line, which the shell displays after the
// cursor. For example, the hint for "SET k v EX " begins with "seconds".
func (s *session) hint(line string) string {
	words, err := splitWords(line)
	if err != nil || len(words) == 0 {
		return ""
	}
	var text string
	if isRedisCommand(s.tree(), words) {
		text = syntax.Print(argumentsAfter(words))
	} else if builtin, rest, err := s.tree().Find(words); err == nil {
		// The Use line is the command's name followed by its arguments. Skip the name and the
		// arguments already typed.
		if names := strings.Fields(builtin.Use); len(rest)+1 < len(names) {
			text = strings.Join(names[len(rest)+1:], " ")
		}
	}
	if text != "" && !strings.HasSuffix(line, " ") {
		text = " " + text
	}
	return text
}

// argumentsAfter returns the arguments that may follow the given words of a Redis command, or nil
// if the words do not match the command's syntax.
func argumentsAfter(words []string) []syntax.Arg {
	spec, length := specOf(words)
	if spec == nil {
		return nil
	}
	rest := spec.Args
	for _, word := range words[length:] {
		rest = consume(rest, word)
	}
	return rest
}

// consume matches one word against args and returns the arguments that remain. It first tries the
// word as a keyword, which leaves earlier options available because options may appear in any
// order, and then as a positional value.
func consume(args []syntax.Arg, word string) []syntax.Arg {
	for i, arg := range reachable(args) {
		if after, ok := afterWord(arg, word, true); ok {
			return slices.Concat(after, args[:i], args[i+1:])
		}
	}
	for i, arg := range reachable(args) {
		if after, ok := afterWord(arg, word, false); ok {
			return slices.Concat(after, args[i+1:])
		}
	}
	return nil
}

// reachable returns the arguments that the next word could start: the leading optional arguments
// and the first required one.
func reachable(args []syntax.Arg) []syntax.Arg {
	if i := slices.IndexFunc(args, func(a syntax.Arg) bool { return !a.Optional }); i >= 0 {
		return args[:i+1]
	}
	return args
}

// repetition is the type of a synthetic argument that stands for further occurrences of a
// repeatable argument, such as "[field value ...]" after the first field. Its Args field holds the
// argument being repeated.
const repetition syntax.Type = "repetition"

// afterWord reports whether arg can start with word and, if so, returns the rest of arg. The word
// is treated as a keyword if isToken is set, and as a value otherwise.
func afterWord(arg syntax.Arg, word string, isToken bool) (rest []syntax.Arg, ok bool) {
	switch {
	case arg.Type == repetition:
		return afterWord(arg.Args[0], word, isToken)
	case arg.Token != "":
		ok = isToken && strings.EqualFold(arg.Token, word)
		if arg.Type == syntax.Token {
			return nil, ok
		}
		// The keyword takes a value, as in "EX seconds", and that value is now required.
		arg.Token = ""
		arg.Optional = false
		return []syntax.Arg{arg}, ok
	case arg.Type == syntax.OneOf:
		for i := 0; i < len(arg.Args) && !ok; i++ {
			rest, ok = afterWord(arg.Args[i], word, isToken)
		}
	case arg.Type == syntax.Block:
		for i, first := range reachable(arg.Args) {
			if rest, ok = afterWord(first, word, isToken); ok {
				rest = slices.Concat(rest, arg.Args[i+1:])
				break
			}
		}
	default:
		ok = !isToken
	}
	if arg.Multiple {
		once := arg
		once.Multiple = false
		once.Optional = false
		name := syntax.Print([]syntax.Arg{once}) + " ..."
		rest = append(rest, syntax.Arg{Type: repetition, Name: name, Optional: true, Args: []syntax.Arg{arg}})
	}
	return rest, ok
}

// nextTokens returns the keywords that can appear first in args, in lowercase.
func nextTokens(args []syntax.Arg) (tokens []string) {
	for _, arg := range reachable(args) {
		switch {
		case arg.Token != "":
			tokens = append(tokens, strings.ToLower(arg.Token))
		case arg.Type == syntax.OneOf:
			for i := range arg.Args {
				tokens = append(tokens, nextTokens(arg.Args[i:i+1])...)
			}
		default:
			tokens = append(tokens, nextTokens(arg.Args)...)
		}
	}
	return tokens
}
