package parse

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// maxKeyword is larger than the length of any option name.
const maxKeyword = 16

// Keyword converts an argument to lower case for comparison with option names. It returns "" if the
// argument is too long to be an option. Because Keyword is inlined, it does not allocate unless the
// result escapes.
func Keyword(arg []byte) string {
	return string(lower(new([maxKeyword]byte), arg))
}

// lower writes arg to buffer with ASCII letters in lower case and returns the result. It returns
// nil if arg does not fit.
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

// Choice returns the 1-based index of the name that arg matches, ignoring case, or 0 if it matches
// none. The names must be in lower case.
func Choice(arg []byte, names ...string) int {
	for i, name := range names {
		if resp.EqualFold(arg, name) {
			return i + 1
		}
	}
	return 0
}

// Contains reports whether any argument matches name, ignoring case. name must be in lower case.
func Contains(args [][]byte, name string) bool { return Index(args, name) >= 0 }

// Index returns the index of the first argument that matches name, ignoring case, or -1 if there is
// none. name must be in lower case.
func Index(args [][]byte, name string) int {
	return slices.IndexFunc(args, func(arg []byte) bool { return resp.EqualFold(arg, name) })
}
