package syntax

import "strings"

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
