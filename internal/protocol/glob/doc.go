// Package glob implements Redis's glob-style patterns, as used by KEYS, PSUBSCRIBE and ACL rules.
// Matching takes time linear in the length of the text, regardless of the pattern.
//
//	p, err := glob.Compile([]byte("user:*"))
//	p.Match([]byte("user:42")) // true
package glob
