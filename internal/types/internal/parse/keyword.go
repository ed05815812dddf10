package parse

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// maxKeyword is more than the length of any option.
const maxKeyword = 16

// Keyword returns an argument in lower case, to compare it with the names of options. It returns "" if the argument
// is longer than any of them. Keyword is inlined, so it allocates nothing unless the caller keeps the result.
func Keyword(arg []byte) string {
	return string(lower(new([maxKeyword]byte), arg))
}

func lower(buffer *[maxKeyword]byte, arg []byte) []byte {
	if len(arg) > len(buffer) {
		return nil
	}
	for i, c := range arg {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		buffer[i] = c
	}
	return buffer[:len(arg)]
}

// Choice returns which of the lower-case names an argument is, counted from 1, or 0 if it is none of them.
func Choice(arg []byte, names ...string) int {
	for i, name := range names {
		if resp.EqualFold(arg, name) {
			return i + 1
		}
	}
	return 0
}

// Contains reports whether one of the arguments is a lower-case name.
func Contains(args [][]byte, name string) bool { return Index(args, name) >= 0 }

// Index returns the place of the first argument that is a lower-case name, or -1.
func Index(args [][]byte, name string) int {
	return slices.IndexFunc(args, func(arg []byte) bool { return resp.EqualFold(arg, name) })
}
