package resptest

import (
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file encodes commands and replies in RESP, the Redis protocol, so that tests can build raw
// input and expected output.

// Command encodes a command as an array of bulk strings, as client libraries do. If the first
// argument is a string, it is split into words as redis-cli would split it. A []string contributes
// each of its elements, and any other argument becomes exactly one word. For example, Command("SET
// k", "a b") encodes the three words "SET", "k" and "a b".
func Command(command ...any) string {
	var words []string
	for i, arg := range command {
		switch arg := arg.(type) {
		case string:
			if i == 0 {
				words = splitLine(arg)
			} else {
				words = append(words, arg)
			}
		case []string:
			words = append(words, arg...)
		case []byte:
			words = append(words, string(arg))
		default:
			words = append(words, fmt.Sprint(arg))
		}
	}
	return string(resp.AppendCommand(nil, words))
}

// Commands encodes each line as an array.
func Commands(lines ...string) string {
	var all strings.Builder
	for _, line := range lines {
		all.WriteString(Command(line))
	}
	return all.String()
}

// Inline encodes each line as an inline command, the plain-text form of a request that ends in
// CRLF.
func Inline(lines ...string) string { return strings.Join(lines, "\r\n") + "\r\n" }

// Bulk encodes a bulk string.
func Bulk[T string | []byte](text T) string {
	var w resp.Writer
	w.BulkString(string(text))
	return string(w.Buf)
}

// Array encodes an array whose elements are already encoded.
func Array(elements ...string) string {
	var w resp.Writer
	w.Array(len(elements))
	return string(w.Buf) + strings.Join(elements, "")
}

// encode encodes a lone string as an inline command, and anything else as an array.
func encode(command []any) string {
	if line, ok := command[0].(string); ok && len(command) == 1 {
		return Inline(line)
	}
	return Command(command...)
}

// splitLine splits line at spaces, honoring quotes. It panics if the quotes are unbalanced.
func splitLine(line string) (words []string) {
	split, ok := resp.SplitWords([]byte(line))
	if !ok {
		panic("resptest: unbalanced quotes in " + line)
	}
	for _, word := range split {
		words = append(words, string(word))
	}
	return words
}
