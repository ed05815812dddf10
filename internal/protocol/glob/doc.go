// Package glob matches the patterns of Redis, as in KEYS, PSUBSCRIBE and ACL rules. Its time is proportional
// to the length of the text, whatever the pattern is.
//
//	p, err := glob.Compile([]byte("user:*"))
//	p.Match([]byte("user:42")) // true
package glob
