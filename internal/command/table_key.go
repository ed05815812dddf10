package command

import "github.com/prakashpandey/vegadb/internal/protocol/resp"

func keyCommands() []*Spec {
	const perKey = "O(N), N being the number of keys"
	specs := []*Spec{
		{
			Name: "del", Arity: -2, Flags: FlagWrite, KeyFlags: "RM delete",
			Since: "1.0.0", Complexity: perKey, Syntax: "key...",
			Summary: "Removes keys and returns how many existed.",
			Tips:    []string{"request_policy:multi_shard", "response_policy:agg_sum"},
			Kind:    KindWrite, Merge: MergeSum, Encode: encodeDel,
		},
		{
			Name: "unlink", Arity: -2, Flags: FlagWrite | FlagFast, KeyFlags: "RM delete",
			Since: "4.0.0", Complexity: perKey, Syntax: "key...",
			Summary: "Removes keys and returns how many existed, like DEL.",
			Tips:    []string{"request_policy:multi_shard", "response_policy:agg_sum"},
			Kind:    KindWrite, Merge: MergeSum, Encode: encodeDel,
		},
		{
			Name: "exists", Arity: -2, Flags: FlagReadOnly | FlagFast, KeyFlags: "RO",
			Since: "1.0.0", Complexity: perKey, Syntax: "key...",
			Summary: "Returns how many of the keys exist.",
			Tips:    []string{"request_policy:multi_shard", "response_policy:agg_sum"},
			Kind:    KindRead, Merge: MergeSum, Read: readExists, Do: doExists, ShortRead: true,
		},
		{
			Name: "touch", Arity: -2, Flags: FlagReadOnly | FlagFast, KeyFlags: "RO",
			Since: "3.2.1", Complexity: perKey, Syntax: "key...",
			Summary: "Returns how many of the keys exist, like EXISTS.",
			Tips:    []string{"request_policy:multi_shard", "response_policy:agg_sum"},
			Kind:    KindRead, Merge: MergeSum, Read: readExists, Do: doExists, ShortRead: true,
		},
		{
			Name: "type", Arity: 2, Flags: FlagReadOnly | FlagFast, KeyFlags: "RO",
			Since: "1.0.0", Complexity: "O(1)", Syntax: "key",
			Summary: "Returns the type of a key's value.",
			Kind:    KindRead, Read: readType, Do: doType, ShortRead: true,
		},
		{
			Name: "move", Arity: 3, Flags: FlagWrite | FlagFast, KeyFlags: "RW access delete",
			Since: "1.0.0", Complexity: "O(1)", Syntax: "key db:integer",
			Summary: "Moves a key to another database, unless that has the key. Returns whether it did.",
		},
		{
			Name: "migrate", Arity: -6, Kind: KindScript, Flags: FlagWrite, KeyFlags: "RW access delete", FindKeys: migrateKeys, Categories: "dangerous",
			Since: "2.6.0", Complexity: "O(N), N being the size of the values",
			Syntax:  "host port key destination-db:integer timeout:integer [COPY] [REPLACE] [authentication:(AUTH password | AUTH2 username password)] [KEYS key...]",
			Summary: "Moves keys to another server: a Redis, a Valkey or a VegaDB. With KEYS, key is empty.",
			Tips:    []string{"nondeterministic_output"},
		},
		{
			Name: "scan", Arity: -2, Flags: FlagReadOnly,
			Since: "2.8.0", Complexity: "O(1) per call",
			Syntax:  "cursor [MATCH pattern] [COUNT count] [TYPE type]",
			Summary: "Lists keys page by page.",
			Tips:    []string{"nondeterministic_output", "request_policy:special"},
		},
		{
			Name: "keys", Arity: 2, Flags: FlagReadOnly, Categories: "dangerous",
			Since: "1.0.0", Complexity: "O(N), N being the number of keys in the database", Syntax: "pattern",
			Summary: "Lists the keys that match a pattern.",
			Tips:    []string{"request_policy:all_shards", "nondeterministic_output_order"},
		},
	}
	specs = append(specs, renameCommands()...)
	specs = append(specs, sortCommands()...)
	specs = append(specs, objectCommand(), &Spec{
		Name: "randomkey", Arity: 1, Flags: FlagReadOnly,
		Since: "1.0.0", Complexity: "O(1)",
		Summary: "Returns any key.",
		Tips:    []string{"request_policy:all_shards", "nondeterministic_output"},
	})
	for _, s := range specs {
		s.Group = "generic"
	}
	return specs
}

const expireCondition = " condition:[NX | XX | GT | LT]"

func expiryCommands() []*Spec {
	const flags = FlagWrite | FlagFast
	specs := []*Spec{
		{
			Name: "expire", Arity: -3, Flags: flags, KeyFlags: "RW update",
			Since: "1.0.0", Complexity: "O(1)", Syntax: "key seconds" + expireCondition,
			Summary: "Sets the expiry of a key, in seconds from now.",
			Kind:    KindWrite, Encode: encodeExpire, Reply: replyInt,
		},
		{
			Name: "pexpire", Arity: -3, Flags: flags, KeyFlags: "RW update",
			Since: "2.6.0", Complexity: "O(1)", Syntax: "key milliseconds" + expireCondition,
			Summary: "Sets the expiry of a key, in milliseconds from now.",
			Kind:    KindWrite, Encode: encodePExpire, Reply: replyInt,
		},
		{
			Name: "expireat", Arity: -3, Flags: flags, KeyFlags: "RW update",
			Since: "1.2.0", Complexity: "O(1)", Syntax: "key unix-time-seconds" + expireCondition,
			Summary: "Sets the expiry of a key to a time in unix seconds.",
			Kind:    KindWrite, Encode: encodeExpireAt, Reply: replyInt,
		},
		{
			Name: "pexpireat", Arity: -3, Flags: flags, KeyFlags: "RW update",
			Since: "2.6.0", Complexity: "O(1)", Syntax: "key unix-time-milliseconds" + expireCondition,
			Summary: "Sets the expiry of a key to a time in unix milliseconds.",
			Kind:    KindWrite, Encode: encodePExpireAt, Reply: replyInt,
		},
		{
			Name: "persist", Arity: 2, Flags: flags, KeyFlags: "RW update",
			Since: "2.2.0", Complexity: "O(1)", Syntax: "key",
			Summary: "Removes the expiry of a key.",
			Kind:    KindWrite, Encode: encodePersist, Reply: replyInt,
		},
	}
	specs = append(specs, expiryReads()...)
	for _, s := range specs {
		s.Group = "generic"
	}
	return specs
}

func expiryReads() []*Spec {
	const flags = FlagReadOnly | FlagFast
	return []*Spec{
		{
			Name: "ttl", Arity: 2, Flags: flags, KeyFlags: "RO access",
			Since: "1.0.0", Complexity: "O(1)", Syntax: "key",
			Summary: "Returns the remaining time to live of a key in seconds; -1: no expiry, -2: no such key.",
			Tips:    []string{"nondeterministic_output"},
			Kind:    KindRead, Read: readTTL, Do: doTTL, ShortRead: true,
		},
		{
			Name: "pttl", Arity: 2, Flags: flags, KeyFlags: "RO access",
			Since: "2.6.0", Complexity: "O(1)", Syntax: "key",
			Summary: "Returns the remaining time to live of a key in milliseconds; -1: no expiry, -2: no such key.",
			Tips:    []string{"nondeterministic_output"},
			Kind:    KindRead, Read: readPTTL, Do: doPTTL, ShortRead: true,
		},
		{
			Name: "expiretime", Arity: 2, Flags: flags, KeyFlags: "RO access",
			Since: "7.0.0", Complexity: "O(1)", Syntax: "key",
			Summary: "Returns the time at which a key expires, in unix seconds; -1: no expiry, -2: no such key.",
			Kind:    KindRead, Read: readExpireTime, Do: doExpireTime, ShortRead: true,
		},
		{
			Name: "pexpiretime", Arity: 2, Flags: flags, KeyFlags: "RO access",
			Since: "7.0.0", Complexity: "O(1)", Syntax: "key",
			Summary: "Returns the time at which a key expires, in unix milliseconds; -1: no expiry, -2: no such key.",
			Kind:    KindRead, Read: readPExpireTime, Do: doPExpireTime, ShortRead: true,
		},
	}
}

// migrateKeys finds the keys of MIGRATE: the third argument, or those after KEYS.
func migrateKeys(args [][]byte) (places []int) {
	for i := 6; i < len(args) && len(args[3]) == 0; i++ {
		switch {
		case resp.EqualFold(args[i], "auth"):
			i++
		case resp.EqualFold(args[i], "auth2"):
			i += 2
		case resp.EqualFold(args[i], "keys"):
			for i++; i < len(args); i++ {
				places = append(places, i)
			}
			return places
		}
	}
	return []int{3}
}
