package clientcmd

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command/syntax"
)

// hint returns the arguments that may follow a line. The shell shows them behind the cursor.
// Example: for "SET k v EX " it begins with "seconds".
func (s *session) hint(line string) string {
	words, err := splitWords(line)
	if err != nil || len(words) == 0 {
		return ""
	}
	var text string
	if isRedisCommand(s.tree(), words) {
		text = syntax.Print(argumentsAfter(words))
	} else if own, rest, err := s.tree().Find(words); err == nil {
		if names := strings.Fields(own.Use); len(rest)+1 < len(names) {
			text = strings.Join(names[len(rest)+1:], " ")
		}
	}
	if text != "" && !strings.HasSuffix(line, " ") {
		text = " " + text
	}
	return text
}

// argumentsAfter returns what may follow the words of a Redis command; nothing if they do not fit its
// syntax.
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

// consume returns what is left of args after one word. Options may come in any order.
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

// reachable returns the arguments that the next word can begin: all up to the first required one.
func reachable(args []syntax.Arg) []syntax.Arg {
	if i := slices.IndexFunc(args, func(a syntax.Arg) bool { return !a.Optional }); i >= 0 {
		return args[:i+1]
	}
	return args
}

// repetition is the type of "[field value ...]" after the first field. Args has the repeated argument.
const repetition syntax.Type = "repetition"

// afterWord returns what is left of an argument that begins with a word, which is a token or else a value.
func afterWord(arg syntax.Arg, word string, isToken bool) (rest []syntax.Arg, ok bool) {
	switch {
	case arg.Type == repetition:
		return afterWord(arg.Args[0], word, isToken)
	case arg.Token != "":
		ok = isToken && strings.EqualFold(arg.Token, word)
		if arg.Type == syntax.Token {
			return nil, ok
		}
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

// nextTokens returns the literal words that can begin args, in lower case.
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
