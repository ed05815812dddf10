package syntax

import (
	"reflect"
	"strings"
	"testing"
)

// Each case gives a string in the notation of Parse, the tree that it must parse to, and the help
// text that Print must produce from that tree.
func TestSyntax_ParsesAndPrintsArguments(t *testing.T) {
	token := func(word string) Arg {
		return Arg{Name: strings.ToLower(word), Type: Token, Token: word}
	}
	key := Arg{Name: "key", Type: Key}
	value := Arg{Name: "value", Type: String}
	for _, c := range []struct {
		syntax string
		want   []Arg
		plain  string
	}{
		{"", nil, ""},
		{"key value", []Arg{key, value}, "key value"},
		{"key...", []Arg{{Name: "key", Type: Key, Multiple: true}}, "key [key ...]"},
		{"[GET]", []Arg{{Name: "get", Type: Token, Token: "GET", Optional: true}}, "[GET]"},
		{"condition:[NX | XX]", []Arg{{Name: "condition", Type: OneOf, Optional: true, Args: []Arg{token("NX"), token("XX")}}}, "[NX | XX]"},
		{"[EX seconds | PERSIST]", []Arg{{Name: "option", Type: OneOf, Optional: true, Args: []Arg{
			{Name: "seconds", Type: Integer, Token: "EX"}, token("PERSIST")}}}, "[EX seconds | PERSIST]"},
		{"data:(key value)...", []Arg{{Name: "data", Type: Block, Multiple: true, Args: []Arg{key, value}}}, "key value [key value ...]"},
		{"[AUTH username password]", []Arg{{Name: "auth", Type: Block, Token: "AUTH", Optional: true, Args: []Arg{
			{Name: "username", Type: String}, {Name: "password", Type: String}}}}, "[AUTH username password]"},
		{"index:integer", []Arg{{Name: "index", Type: Integer}}, "index"},
		{"[ID id:integer...]", []Arg{{Name: "id", Type: Integer, Token: "ID", Optional: true, Multiple: true}}, "[ID id [id ...]]"},
		{"[GET key]...", []Arg{{Name: "key", Type: Block, Optional: true, Multiple: true, Args: []Arg{
			{Name: "key", Type: Key, Token: "GET"}}}}, "[GET key [GET key ...]]"},
		{"[TYPE kind:(A | B)]", []Arg{{Name: "kind", Type: OneOf, Token: "TYPE", Optional: true, Args: []Arg{token("A"), token("B")}}}, "[TYPE <A | B>]"},
	} {
		got, err := Parse(c.syntax)
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("Parse(%q) = %+v, %v, want %+v", c.syntax, got, err, c.want)
		}
		if plain := Print(got); plain != c.plain {
			t.Errorf("Print(Parse(%q)) = %q, want %q", c.syntax, plain, c.plain)
		}
	}
}

func TestSyntax_RejectsMalformedInput(t *testing.T) {
	for _, syntax := range []string{"[key", "key]", "(a", "a | b", "[]", "[a |]", "[a | ]", "()", ":", "key :", ")"} {
		if args, err := Parse(syntax); err == nil {
			t.Errorf("Parse(%q) = %+v, want an error", syntax, args)
		}
	}
}
