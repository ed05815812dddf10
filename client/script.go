package client

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
)

// A Script is a Lua script that runs atomically on the server. It is safe for concurrent use, and
// can be shared by several clients.
//
//	var take = client.NewScript(`
//		if tonumber(redis.call('GET', KEYS[1]) or 0) < tonumber(ARGV[1]) then return false end
//		return redis.call('DECRBY', KEYS[1], ARGV[1])`)
//	...
//	left, err := take.Run(ctx, c, []string{"stock"}, 3)
type Script struct {
	source string
	hash   string
}

// NewScript returns a Script with the given Lua source. It does not contact the server, so a syntax
// error is reported when the script is run.
func NewScript(source string) *Script {
	sum := sha1.Sum([]byte(source))
	return &Script{source: source, hash: hex.EncodeToString(sum[:])}
}

// Hash returns the SHA-1 digest by which EVALSHA identifies the script, in hexadecimal.
func (s *Script) Hash() string { return s.hash }

// Run executes the script with the given KEYS and ARGV, and returns its reply. The arguments, the
// options and the reply are the same as for [Client.Do].
//
// Run normally sends only the script's hash, and sends the source if the server does not have the
// script. The user must therefore have permission to run both EVALSHA and EVAL. The script runs at
// most once, even if it returns a NOSCRIPT error itself.
//
// A script that fails returns [ErrScript], and keeps the writes that it made before.
func (s *Script) Run(ctx context.Context, c *Client, keys []string, args ...any) (any, error) {
	return s.run(ctx, c, "", keys, args)
}

// RunRO is like [Script.Run], but uses EVALSHA_RO and EVAL_RO, which do not allow the script to
// write.
func (s *Script) RunRO(ctx context.Context, c *Client, keys []string, args ...any) (any, error) {
	return s.run(ctx, c, "_RO", keys, args)
}

// run implements Run and RunRO. The suffix is appended to the command names.
func (s *Script) run(ctx context.Context, c *Client, suffix string, keys []string, args []any) (any, error) {
	all := append(make([]any, 0, 2+len(keys)+len(args)), s.hash, len(keys))
	for _, key := range keys {
		all = append(all, key)
	}
	all = append(all, args...)
	reply, err := c.Do(ctx, "EVALSHA"+suffix, all...)
	if e, ok := errors.AsType[*Error](err); !ok || !e.missingScript {
		return reply, err
	}
	all[0] = s.source
	return c.Do(ctx, "EVAL"+suffix, all...)
}

// scriptCommands lists the commands whose arguments are a script, the number of keys, and the keys.
// It must not be modified.
var scriptCommands = []string{"eval", "evalsha", "fcall", "eval_ro", "evalsha_ro", "fcall_ro"}

// isScript reports whether the named command runs a script or a function. It ignores case.
func isScript(name string) bool {
	return slices.ContainsFunc(scriptCommands, func(command string) bool { return strings.EqualFold(name, command) })
}
