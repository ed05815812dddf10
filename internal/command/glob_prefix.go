package command

import "bytes"

// LiteralPrefix returns what every name that matches a pattern begins with, up to 1,024 bytes.
// Example: "user:" for user:*.
func LiteralPrefix(pattern []byte) []byte {
	const enough = 1024
	if i := bytes.IndexAny(pattern, `*?[\`); i >= 0 {
		pattern = pattern[:i]
	}
	return pattern[:min(len(pattern), enough)]
}
