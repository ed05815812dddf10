package strings

import (
	"bytes"
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements conditional writes, which compare a key's current value or its digest with
// an argument: DELEX, DELIFEQ, and SET with IFEQ, IFNE, IFDEQ or IFDNE.

const compareSyntax = "IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest | IFDNE ifdne-digest"

func comparingCommands() []*command.Spec {
	const complexity = "O(N) where N is the length of the value"
	return []*command.Spec{
		{
			Name: "digest", Flags: command.FastRead,
			Since: "8.4.0", Complexity: complexity, Syntax: "key",
			Summary: "Returns the XXH3 hash of a string, for use with the IFDEQ and IFDNE options.",
			Do:      doDigest,
			Costs:   command.Costs{Unbounded: command.AlwaysUnbounded},
		},
		{
			Name: "delex", Flags: command.FastWrite,
			KeyFlags: "RW delete variable_flags",
			Since:    "8.4.0", Complexity: "O(1); with a digest " + complexity,
			Syntax:  "key condition:[" + compareSyntax + "]",
			Summary: "Deletes a key, optionally depending on whether its value or digest matches an argument.",
			Do:      doDelEX,
			Targets: command.Targets{KeyFlagsOf: delEXKeyFlags},
			Costs: command.Costs{
				Unbounded: func(args [][]byte) bool { return len(args) > 2 && parseCompareOp(args[2]).hasDigest() },
			},
		},
		{
			Name: "delifeq", Flags: command.FastWrite, KeyFlags: "RW delete",
			Since: "9.0.0", Syntax: "key value",
			Summary: "Deletes a key if its value equals the argument, as in Valkey.",
			Do:      doDelIfEqual,
		},
	}
}

// compareOp is the kind of comparison that a request asks for: IFEQ, IFNE, IFDEQ or IFDNE.
type compareOp uint8

const (
	noCompare compareOp = iota
	ifEqual
	ifNotEqual
	ifDigestEqual
	ifDigestNotEqual
)

func parseCompareOp(word []byte) compareOp {
	if len(word) < len("ifeq") { // fast path for most SET options
		return noCompare
	}
	return compareOp(parse.Choice(word, "ifeq", "ifne", "ifdeq", "ifdne")) // same order as the constants
}

func (t compareOp) hasDigest() bool { return t == ifDigestEqual || t == ifDigestNotEqual }

// wantsEqual reports whether the comparison passes only if the value matches. Such a comparison
// also fails if the key does not exist.
func (t compareOp) wantsEqual() bool { return t == ifEqual || t == ifDigestEqual }

// comparison is a compareOp together with the value or digest to compare against.
type comparison struct {
	op      compareOp
	operand []byte
}

const digestHexLen = 16

var errDigest = resp.Err("must be exactly 16 hexadecimal characters")

// digestOf returns the 64-bit XXH3 hash of value in hexadecimal. It returns nil if hashing would
// exceed the command's work limit.
func digestOf(c *command.Call, value []byte) []byte {
	if !c.MayWork(c.ScanSteps(len(value))) {
		return nil
	}
	return fmt.Appendf(nil, "%016x", xxh3.Hash(value))
}

// evaluate reports whether an existing key's value passes the comparison. ok is false if the
// command has failed.
func (x comparison) evaluate(c *command.Call, value []byte) (holds, ok bool) {
	if !x.op.hasDigest() {
		return bytes.Equal(value, x.operand) == x.op.wantsEqual(), true
	}
	if len(x.operand) != digestHexLen {
		c.W.Error(errDigest)
		return false, false
	}
	digest := digestOf(c, value)
	return bytes.EqualFold(digest, x.operand) == x.op.wantsEqual(), digest != nil
}

func doDigest(c *command.Call) {
	value, exists, ok := c.String(c.Args[1])
	switch {
	case !ok:
	case exists:
		c.W.Bulk(digestOf(c, value))
	default:
		c.W.Null()
	}
}

func delEXKeyFlags(args [][]byte) string {
	if len(args) > 2 && parseCompareOp(args[2]) != noCompare {
		return "RW delete"
	}
	return "RM delete"
}

// doDelEX executes DELEX. Without a condition, it deletes a key of any type. With a condition, the
// key must hold a string.
func doDelEX(c *command.Call) {
	if len(c.Args) != 2 && len(c.Args) != 4 {
		parse.RejectArity(c)
		return
	}
	switch e := c.Peek(c.Args[1]); {
	case e == nil:
		c.W.Int(0)
	case len(c.Args) == 2:
		c.Delete(c.Args[1])
		c.W.Int(1)
	case e.Kind != command.KindString:
		c.W.Errf("Key should be of string type if conditions are specified")
	case parseCompareOp(c.Args[2]) == noCompare:
		c.W.Errf("Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE")
	// Peek may not have loaded the value. Load fails only if there is no memory to copy a long
	// value.
	case e.Load():
		deleteIf(c, comparison{parseCompareOp(c.Args[2]), c.Args[3]}, e.Value)
	}
}

func doDelIfEqual(c *command.Call) {
	value, exists, ok := c.String(c.Args[1])
	switch {
	case !ok:
	case exists:
		deleteIf(c, comparison{ifEqual, c.Args[2]}, value)
	default:
		c.W.Int(0)
	}
}

// deleteIf deletes the command's key if its value passes the comparison, and replies with the
// number of keys deleted.
func deleteIf(c *command.Call, x comparison, value []byte) {
	switch holds, ok := x.evaluate(c, value); {
	case !ok:
	case holds:
		c.Delete(c.Args[1])
		c.W.Int(1)
	default:
		c.W.Int(0)
	}
}

// hasComparison reports whether a SET request may contain a comparison option. It does not parse
// the request, so it can mistake an option's argument for an option.
func hasComparison(args [][]byte) bool {
	for _, word := range args[3:] {
		if parseCompareOp(word) != noCompare {
			return true
		}
	}
	return false
}

// doSetCompared executes a SET request that has a comparison option.
func doSetCompared(c *command.Call) {
	key := c.Args[1]
	o, err := parseStringOptions(c.Args[0], c.Args[3:], allowedSet, c.Now)
	if c.ReplyIfError(err) {
		return
	}
	e := c.Entry(key)
	allowed, ok := o.allows(c, e)
	if !ok {
		return
	}
	switch returnsOld := o.flags&command.ReturnOld != 0; {
	case returnsOld && e != nil:
		if !c.MayReply(len(e.Value)) {
			return
		}
		c.W.Bulk(e.Value)
	case returnsOld || !allowed:
		c.W.Null()
	default:
		c.W.OK()
	}
	if !allowed {
		return
	}
	expireAt := o.expireAt
	if o.flags&command.KeepTTL != 0 {
		expireAt = c.ExpiryOf(key)
	}
	c.NotifyOverwrite(key, expireAt)
	c.Put(key, c.Args[2], expireAt)
	// Publish "expire" only if the request set a new expiry that has not passed yet.
	if o.expireAt > c.Now {
		c.Notify(key, command.KindString, "expire", false)
	}
}

// allows reports whether a conditional SET may write the key. e is the key's current entry, or nil
// if the key does not exist. ok is false if the command has failed.
func (o *stringOptions) allows(c *command.Call, e *store.Entry) (allowed, ok bool) {
	onlyNew := o.flags&command.IfAbsent != 0
	switch {
	case e == nil:
		return o.flags&command.IfPresent == 0 && !o.compare.op.wantsEqual(), true
	// NX without GET never reads the old value, so only in that case is its type irrelevant.
	case e.Kind != command.KindString && (!onlyNew || o.flags&command.ReturnOld != 0):
		c.W.Error(command.ErrWrongType)
		return false, false
	case onlyNew:
		return false, true
	}
	return o.compare.evaluate(c, e.Value)
}
