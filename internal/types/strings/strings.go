package strings

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// moreStringCommands returns the specs of the less common string commands. A spec holds the
// metadata that COMMAND reports and the handler, Do. The most frequent writes, such as SET, have
// their own compact encoding in the replicated log (see commands.go), whereas for these, every
// replica runs the handler.
//
// Each handler receives a command.Call, which holds the request in c.Args (starting with the
// command's name) and the reply writer in c.W. c.Put stores a value with an absolute expiry time,
// or 0 for none, and the Notify methods publish keyspace events. A method such as MayReply or
// MayExtend checks a resource limit, and returns false if the command has been rejected.
func moreStringCommands() []*command.Spec {
	const perKey = "O(N) where N is the number of keys"
	return []*command.Spec{
		{
			Name: "setrange", Flags: command.GrowingWrite, KeyFlags: "RW update",
			Since: "2.2.0", Complexity: "O(N) where N is the number of bytes written",
			Syntax: "key offset:integer value",
			Summary: "Overwrites part of a string at an offset, padding the string with zero " +
				"bytes if necessary.",
			Do:    doSetRange,
			Costs: command.Costs{ExceedsRedis: setRangeExceedsRedis, Growth: setRangeGrowth},
		},
		{
			Name: "substr", Like: "getrange",
			Since:   "1.0.0",
			Summary: "Returns a substring of a string. This is the old name of GETRANGE.",
		},
		{
			Name: "incrbyfloat", Flags: command.FastGrowingWrite,
			KeyFlags: "RW access update",
			Since:    "2.6.0", Syntax: "key increment:double",
			Summary: "Increments a key's numeric value by a floating-point amount.",
			Do:      doIncrByFloat,
			Costs:   command.Costs{Reach: command.ReachFloat.Always},
		},
		{
			Name: "msetnx", Flags: command.GrowingWrite, KeyFlags: "OW insert",
			LastKey: -1, KeyStep: 2,
			Since: "1.0.1", Complexity: perKey, Syntax: "data:(key value)...",
			Summary: "Sets the string values of multiple keys, but only if none of the keys exist.",
			Do:      doMSetNX,
			Events:  command.Events{Event: "set", OtherEvent: "set"},
		},
		{
			Name: "msetex", Flags: command.GrowingWrite,
			Tips:  "request_policy:multi_shard response_policy:all_succeeded",
			Since: "8.4.0", Complexity: perKey,
			Syntax: "numkeys:integer data:(key value)... condition:[NX | XX] expiration:[" +
				parse.ExpirySyntax + " | KEEPTTL]",
			Summary: "Sets the string values of multiple keys, with an optional condition and a shared expiry.",
			Do:      doMSetEX,
			Targets: command.Targets{
				KeySpecs: []command.KeySpec{{Flags: "OW update", Index: 1, Counted: true, Step: 2}},
			},
			Events: command.Events{Event: "set", OtherEvent: "set"},
		},
		{
			Name: "lcs", Flags: command.FlagReadOnly,
			LastKey: 2,
			Since:   "7.0.0", Complexity: "O(N*M) where N and M are the lengths of the two strings",
			Syntax:  "key1:key key2:key [LEN] [IDX] [MINMATCHLEN min-match-len:integer] [WITHMATCHLEN]",
			Summary: "Finds the longest common subsequence of two strings.",
			Do:      doLCS,
		},
	}
}

// setRangeExceedsRedis is the Spec.ExceedsRedis function of SETRANGE. It reports whether the
// resulting string would be too long for Redis too. The distinction matters because exceeding only
// VegaDB's lower size limit aborts a transaction, whereas an error that Redis would also return
// does not.
func setRangeExceedsRedis(args [][]byte) bool {
	offset, _ := resp.ParseInt(args[2])
	return offset > redisStringBytes-int64(len(args[3]))
}

func doSetRange(c *command.Call) {
	offset, ok := parse.Int(c, c.Args[2])
	if !ok {
		return
	}
	if offset < 0 {
		c.W.Errf("offset is out of range")
		return
	}
	old, _, ok := c.Blob(c.Args[1], command.KindString)
	part := c.Args[3]
	switch {
	case !ok:
	case len(part) == 0:
		c.W.Count(old.Len())
	case offset > c.MaxValue-int64(len(part)):
		c.W.Error(c.StringTooLarge())
	case c.MayExtend(old, offset+int64(len(part))):
		length := max(int64(old.Len()), offset+int64(len(part)))
		c.WriteAt(c.Args[1], int(offset), part)
		c.NotifyWritten(c.Args[1], true)
		c.W.Int(length)
	}
}

func doIncrByFloat(c *command.Call) {
	key := c.Args[1]
	old, exists, ok := c.String(key)
	if !ok {
		return
	}
	if !exists {
		old = []byte("0")
	}
	sum, err := parse.AddFloats(old, c.Args[2])
	if c.ReplyIfError(err) || !c.MayReply(len(sum)) { // the sum can have thousands of digits
		return
	}
	c.W.Bulk(sum)
	c.Put(key, sum, c.ExpiryOf(key))
}

func doMSetNX(c *command.Call) {
	if len(c.Args)%2 == 0 {
		parse.RejectArity(c)
		return
	}
	for i := 1; i < len(c.Args); i += 2 {
		if c.Peek(c.Args[i]) != nil {
			c.W.Int(0)
			return
		}
	}
	for i := 1; i < len(c.Args); i += 2 {
		c.NotifyOverwrite(c.Args[i], 0) // the same key may appear twice
		c.Put(c.Args[i], c.Args[i+1], 0)
	}
	c.W.Int(1)
}

// doMSetEX executes MSETEX numkeys key value [key value ...] [options]. If any key fails the NX or
// XX condition, it sets none of the keys and replies with 0.
func doMSetEX(c *command.Call) {
	n, ok := resp.ParseInt(c.Args[1])
	if !ok || n <= 0 || n > 1<<31-1 {
		c.W.Errf("invalid numkeys value")
		return
	}
	if n > int64(len(c.Args)-2)/2 {
		c.W.Errf("wrong number of key-value pairs")
		return
	}
	positions := command.KeyPositions(2, int(n), 2)
	o, err := parseStringOptions(c.Args[0], c.Args[2+2*n:], allowedMSetEX, c.Now)
	if c.ReplyIfError(err) {
		return
	}
	for _, i := range positions {
		// A missing key violates XX, and an existing key violates NX.
		violated := command.IfPresent
		if c.Peek(c.Args[i]) != nil {
			violated = command.IfAbsent
		}
		if o.flags&violated != 0 {
			c.W.Int(0)
			return
		}
	}
	for _, i := range positions {
		at := o.expireAt
		if o.flags&command.KeepTTL != 0 {
			at = c.ExpiryOf(c.Args[i])
		}
		c.NotifyOverwrite(c.Args[i], at)
		if o.expireAt <= c.Now { // there is no new expiry, or it is in the past
			c.Put(c.Args[i], c.Args[i+1], at)
			continue
		}
		c.PutWithEvent(c.Args[i], command.KindString, c.Args[i+1], at, "expire") // same event order as Redis
		// The empty name stands for the command's own event, "set".
		c.Notify(c.Args[i], command.KindString, "", false)
	}
	c.W.Int(1)
}

// setRangeGrowth returns lower and upper bounds on the number of bytes that a SETRANGE request will
// add; see Spec.Growth.
func setRangeGrowth(s *command.Sizes, args [][]byte) (minBytes, maxBytes int64) {
	at, ok := resp.ParseInt(args[2])
	if !ok || at < 0 || at > s.MaxValue {
		return 0, 0
	}
	return s.Extend(args[1], at+int64(len(args[3])))
}
