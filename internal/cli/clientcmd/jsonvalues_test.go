//go:build integration || long

package clientcmd

import (
	"strings"
	"testing"
)

// This file tests how vega-client displays replies that contain JSON.
//
// Helpers from other files: serve starts a standalone node and returns a client environment that is
// connected to it. Its terminal field makes the client behave as if its output were a terminal
// rather than a pipe. run executes vega-client in process, and want checks its exit code, standard
// output and standard error. An expected text that starts with "~" matches any output that contains
// the rest of it.

// JSON values are pretty-printed on a terminal, with control characters escaped. Invalid or deeply
// nested JSON is printed as an ordinary quoted string, and raw output is never altered.
func TestReplies_ShowJSONReadablyOnlyOnATerminal(t *testing.T) {
	pipe := serve(t)
	terminal := pipe
	terminal.terminal = true
	terminal.flags = append(terminal.flags, "--no-color")
	deep := "[1e999," + strings.Repeat("[", maxJSONDepth) + strings.Repeat("]", maxJSONDepth+1)
	// Each key is a stored value, mapped to its appearance on a terminal. The first shows that
	// indenting preserves member order, duplicate names and the spelling of numbers.
	for value, want := range map[string]string{
		`{"z":1.50,"a":[12345678901234567890123,"<\"é\n"],"z":{}}`: `{
  "z": 1.50,
  "a": [
    12345678901234567890123,
    "<\"é\n"
  ],
  "z": {}
}`,
		"[\"\x7f\u009b2J\u202e\U000e0001\"]\r\n": "[\n  \"\\u007f\\u009b2J\\u202e\\udb40\\udc01\"\n]",
		deep:                                     `"` + deep + `"`,
		"[\"\x1b[2J\"]":                          `"[\"\x1b[2J\"]"`,
		"[\"\x9b\"]":                             `"[\"\x9b\"]"`,
		`{"a":1} x`:                              `"{\"a\":1} x"`,
		`"text"`:                                 `"\"text\""`,
		`42`:                                     `"42"`,
		``:                                       `""`,
	} {
		pipe.run(t, "set", "k", value).want(t, exitOK, "OK\n", "")
		terminal.run(t, "get", "k").want(t, exitOK, want+"\n", "")
		terminal.run(t, "--raw", "get", "k").want(t, exitOK, value+"\n", "")
		pipe.run(t, "get", "k").want(t, exitOK, value+"\n", "")
	}

	// JSON commands return JSON text, so even a scalar is shown without a second layer of quoting.
	pipe.run(t, "json.set", "doc", "$", `{"name":"Ann","7":36}`).want(t, exitOK, "OK\n", "")
	terminal.run(t, "json.get", "doc", ".name").want(t, exitOK, "\"Ann\"\n", "")
	terminal.run(t, "json.get", "doc", `["7"]`).want(t, exitOK, "36\n", "")
	terminal.run(t, "json.objkeys", "doc").want(t, exitOK, "1) \"name\"\n2) \"7\"\n", "")
	terminal.run(t, "json.mget", "doc", "none", "$.name").want(t, exitOK, "1) [\n     \"Ann\"\n   ]\n2) (nil)\n", "")
	terminal.run(t, "--json", "json.get", "doc").want(t, exitOK, `"{\"name\":\"Ann\",\"7\":36}"`+"\n", "")

	// In a hash, values are indented but field names are not, even if they are valid JSON.
	pipe.run(t, "hset", "h", "[1]", `{"a":1}`).want(t, exitOK, "1\n", "")
	terminal.run(t, "hgetall", "h").want(t, exitOK, "1# \"[1]\" => \n   {\n     \"a\": 1\n   }\n", "")
}
