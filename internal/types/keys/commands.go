package keys

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// Commands returns the commands that work on keys of any type.
func Commands() command.Family {
	return command.Family{
		Groups:   []command.Group{{Name: "generic", Title: "Keys", Category: "keyspace"}},
		Commands: slices.Concat(keyCommands(), dumpCommands(), expiryCommands()),
	}
}

// keyCommands returns the specs of the general key commands. A spec holds the metadata that COMMAND
// reports, and tells the server how to execute the command:
//   - Do is a handler that runs directly on the data.
//   - Encode instead translates a write into a compact operation for the replicated log.
//   - A command with neither is implemented elsewhere in the server, which recognizes it by its
//     Tag. Role determines how it is handled between MULTI and EXEC.
//   - Merge allows a multi-key request to be split by key, and says how to combine the replies.
//   - Like names a command from which all unset fields are inherited.
//
// KeyFlags uses the notation of Redis's key specifications, in which RO, RW, OW and RM mean that
// the key is read, modified, overwritten or removed.
func keyCommands() []*command.Spec {
	const perKey = "O(N) where N is the number of keys"
	specs := []*command.Spec{
		{
			Name: "del", Flags: command.FlagWrite, KeyFlags: "RM delete",
			Since: "1.0.0", Complexity: perKey, Syntax: "key...",
			Summary: "Deletes keys and returns the number that existed.",
			Tips:    "request_policy:multi_shard response_policy:agg_sum",
			Merge:   command.MergeSum, Encode: encodeDel,
			MayBeLong: anyKey,
		},
		{
			Name: "unlink", Like: "del", Flags: command.FastWrite,
			Since:   "4.0.0",
			Summary: "Deletes keys and returns the number that existed. Equivalent to DEL.",
		},
		{
			Name: "exists", Flags: command.FastRead, KeyFlags: "RO",
			Since: "1.0.0", Complexity: perKey, Syntax: "key...",
			Summary: "Returns how many of the given keys exist.",
			Tips:    "request_policy:multi_shard response_policy:agg_sum",
			Merge:   command.MergeSum, Do: doExists, ShortRead: true, Traits: command.NoTouch,
		},
		{
			Name: "touch", Flags: command.FastRead, KeyFlags: "RO",
			Since: "3.2.1", Complexity: perKey, Syntax: "key...",
			Summary: "Resets the idle time of the given keys and returns how many of them exist.",
			Tips:    "request_policy:multi_shard response_policy:agg_sum",
			Merge:   command.MergeSum, Do: doExists, ShortRead: true, Tag: command.TagTouch,
		},
		{
			Name: "type", Flags: command.FastRead, KeyFlags: "RO",
			Since: "1.0.0", Syntax: "key",
			Summary: "Returns the type of a key's value.",
			Do:      doType, ShortRead: true, Traits: command.NoTouch,
		},
		{
			Name: "move", Flags: command.FastWrite, KeyFlags: "RW access update",
			Since: "1.0.0", Syntax: "key db:integer",
			Role: command.RoleFrontEnd, Tag: command.TagMove, FindDatabases: command.ArgsFrom(2),
			Summary: "Moves a key to another database, unless it already exists there. Returns whether it was moved.",
		},
		{
			// MIGRATE requires admin access because it can make the server connect to any address.
			Name: "migrate", Kind: command.KindEngine,
			Flags: command.FlagWrite | command.FlagNoScript, FindKeys: migrateKeys, Categories: "dangerous",
			KeySpecs: []command.KeySpec{
				command.KeyAt(3, "RW access delete"),
				{Flags: "RW access delete incomplete", Index: -2, Keyword: "KEYS", Last: -1, Step: 1},
			},
			Since: "2.6.0", Complexity: "O(N) where N is the total size of the values",
			Syntax: "host port key destination-db:integer timeout:integer [COPY] [REPLACE] " +
				"[authentication:(AUTH password | AUTH2 username password)] [KEYS key...]",
			Role: command.RoleRejected, Access: command.AccessAdmin, Tag: command.TagMigrate,
			Summary: "Moves keys to another Redis, Valkey or VegaDB server. When using KEYS, pass an " +
				"empty key argument.",
			Tips: "nondeterministic_output",
		},
		{
			Name: "scan", Flags: command.FlagReadOnly,
			Since: "2.8.0", Complexity: "O(1) per call",
			Syntax: "cursor [MATCH pattern] [COUNT count] [TYPE type]",
			Scope:  command.ScopeCluster, Role: command.RoleOnData, Traits: command.AboutAllKeys,
			Tag:     command.TagScan,
			Summary: "Iterates over the keys in the database, one page at a time.",
			Tips:    "nondeterministic_output request_policy:special response_policy:special",
		},
		{
			Name: "keys", Flags: command.FlagReadOnly, Categories: "dangerous",
			Since: "1.0.0", Complexity: "O(N) where N is the number of keys in the database", Syntax: "pattern",
			Scope: command.ScopeCluster, Role: command.RoleOnData, Traits: command.AboutAllKeys,
			Tag:     command.TagKeys,
			Summary: "Returns all keys that match a pattern.",
			Tips:    "request_policy:all_shards nondeterministic_output_order",
		},
	}
	randomKey := &command.Spec{
		Name: "randomkey", Flags: command.FlagReadOnly,
		Since: "1.0.0", Complexity: "O(1)",
		Scope: command.ScopeCluster, Role: command.RoleOnData, Tag: command.TagRandomKey,
		Summary: "Returns a random key.",
		Tips:    "request_policy:all_shards response_policy:special nondeterministic_output",
	}
	return append(slices.Concat(specs, renameCommands(), sortCommands()), objectCommand(), randomKey)
}

// expiryCommands returns the specs of the commands that set, remove and report a key's expiry.
func expiryCommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "expire", Flags: command.FastWrite, KeyFlags: "RW update",
			// A TTL of at least one second is treated as removing no elements, so the write does
			// not have to wait for clients that are blocked on the key.
			Keeps: command.KeepsIfTTL(1),
			Since: "1.0.0", Syntax: "key seconds" + parse.ConditionSyntax,
			Summary: "Sets a key's time to live in seconds.",
			Encode:  encodeExpiry(parse.InSeconds), Reply: command.ReplyInt,
		},
		{
			Name: "pexpire", Like: "expire",
			Keeps: command.KeepsIfTTL(1000),
			Since: "2.6.0", Syntax: "key milliseconds" + parse.ConditionSyntax,
			Summary: "Sets a key's time to live in milliseconds.",
			Encode:  encodeExpiry(parse.InMillis),
		},
		{
			Name: "expireat", Like: "expire",
			Keeps: command.KeepsNothing,
			Since: "1.2.0", Syntax: "key unix-time-seconds" + parse.ConditionSyntax,
			Summary: "Sets a key to expire at a Unix time in seconds.",
			Encode:  encodeExpiry(parse.AtSeconds),
		},
		{
			Name: "pexpireat", Like: "expire",
			Keeps: command.KeepsNothing,
			Since: "2.6.0", Syntax: "key unix-time-milliseconds" + parse.ConditionSyntax,
			Summary: "Sets a key to expire at a Unix time in milliseconds.",
			Encode:  encodeExpiry(parse.AtMillis),
		},
		{
			Name: "persist", Like: "expire",
			Keeps: command.KeepsAll,
			Since: "2.2.0", Syntax: "key",
			Summary: "Removes a key's expiry.",
			Encode:  encodePersist,
		},

		{
			Name: "ttl", Flags: command.FastRead,
			Since: "1.0.0", Syntax: "key",
			Summary: "Returns a key's time to live in seconds, -1 if it has no expiry, or -2 if there " +
				"is no such key.",
			Tips: "nondeterministic_output",
			Do:   doTTL(true, 1000), ShortRead: true, Traits: command.NoTouch,
		},
		{
			Name: "pttl", Like: "ttl",
			Since: "2.6.0",
			Summary: "Returns a key's time to live in milliseconds, -1 if it has no expiry, or -2 if there " +
				"is no such key.",
			Do: doTTL(true, 1),
		},
		{
			Name: "expiretime", Flags: command.FastRead,
			Since: "7.0.0", Syntax: "key",
			Summary: "Returns a key's expiry in Unix seconds, -1 if it has no expiry, or -2 if there is no such key.",
			Do:      doTTL(false, 1000), ShortRead: true, Traits: command.NoTouch,
		},
		{
			Name: "pexpiretime", Like: "expiretime",
			Summary: "Returns a key's expiry in Unix milliseconds, -1 if it has no expiry, or -2 if there " +
				"is no such key.",
			Do: doTTL(false, 1),
		},
	}
}

// migrateKeys returns the positions of the keys in a MIGRATE request. The key is normally the third
// argument. If that argument is empty, the keys are listed after the KEYS option.
func migrateKeys(args [][]byte) []int {
	// The options start after host, port, key, database and timeout. Credentials are skipped,
	// because a password could be the word "keys".
	for i := 6; i < len(args) && len(args[3]) == 0; i++ {
		switch parse.Keyword(args[i]) {
		case "auth":
			i++
		case "auth2":
			i += 2
		case "keys":
			return command.KeyPositions(i+1, len(args)-i-1, 1)
		}
	}
	return []int{3}
}
