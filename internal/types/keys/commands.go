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
			Summary:   "Deletes keys and returns the number that existed.",
			Tips:      "request_policy:multi_shard response_policy:agg_sum",
			Execution: command.Execution{Merge: command.MergeSum, Encode: encodeDel},
			Costs:     command.Costs{MayBeLong: anyKey},
		},
		{
			Name: "unlink", Like: "del", Flags: command.FastWrite,
			Since:   "4.0.0",
			Summary: "Deletes keys and returns the number that existed. Equivalent to DEL.",
		},
		{
			Name: "exists", Flags: command.FastRead, KeyFlags: "RO",
			Since: "1.0.0", Complexity: perKey, Syntax: "key...",
			Summary:   "Returns how many of the given keys exist.",
			Tips:      "request_policy:multi_shard response_policy:agg_sum",
			Do:        doExists,
			Handling:  command.Handling{Traits: command.NoTouch},
			Execution: command.Execution{Merge: command.MergeSum, ShortRead: true},
		},
		{
			Name: "touch", Flags: command.FastRead, KeyFlags: "RO",
			Since: "3.2.1", Complexity: perKey, Syntax: "key...",
			Summary:   "Resets the idle time of the given keys and returns how many of them exist.",
			Tips:      "request_policy:multi_shard response_policy:agg_sum",
			Do:        doExists,
			Handling:  command.Handling{Tag: command.TagTouch},
			Execution: command.Execution{Merge: command.MergeSum, ShortRead: true},
		},
		{
			Name: "type", Flags: command.FastRead, KeyFlags: "RO",
			Since: "1.0.0", Syntax: "key",
			Summary:   "Returns the type of a key's value.",
			Do:        doType,
			Handling:  command.Handling{Traits: command.NoTouch},
			Execution: command.Execution{ShortRead: true},
		},
		{
			Name: "move", Flags: command.FastWrite, KeyFlags: "RW access update",
			Since: "1.0.0", Syntax: "key db:integer",
			Summary:  "Moves a key to another database, unless it already exists there. Returns whether it was moved.",
			Handling: command.Handling{Role: command.RoleFrontEnd, Tag: command.TagMove},
			Targets:  command.Targets{FindDatabases: command.ArgsFrom(2)},
		},
		{
			// MIGRATE requires admin access because it can make the server connect to any address.
			Name:  "migrate",
			Flags: command.FlagWrite | command.FlagNoScript, Categories: "dangerous",
			Since: "2.6.0", Complexity: "O(N) where N is the total size of the values",
			Syntax: "host port key destination-db:integer timeout:integer [COPY] [REPLACE] " +
				"[authentication:(AUTH password | AUTH2 username password)] [KEYS key...]",
			Summary: "Moves keys to another Redis, Valkey or VegaDB server. When using KEYS, pass an " +
				"empty key argument.",
			Tips: "nondeterministic_output",
			Handling: command.Handling{
				Role: command.RoleRejected, Access: command.AccessAdmin, Tag: command.TagMigrate,
			},
			Targets: command.Targets{
				FindKeys: migrateKeys,
				KeySpecs: []command.KeySpec{
					command.KeyAt(3, "RW access delete"),
					{Flags: "RW access delete incomplete", Index: -2, Keyword: "KEYS", Last: -1, Step: 1},
				},
			},
			Execution: command.Execution{Kind: command.KindEngine},
		},
		{
			Name: "scan", Flags: command.FlagReadOnly,
			Since: "2.8.0", Complexity: "O(1) per call",
			Syntax:  "cursor [MATCH pattern] [COUNT count] [TYPE type]",
			Summary: "Iterates over the keys in the database, one page at a time.",
			Tips:    "nondeterministic_output request_policy:special response_policy:special",
			Handling: command.Handling{
				Scope: command.ScopeCluster, Role: command.RoleOnData,
				Traits: command.AboutAllKeys, Tag: command.TagScan,
			},
		},
		{
			Name: "keys", Flags: command.FlagReadOnly, Categories: "dangerous",
			Since: "1.0.0", Complexity: "O(N) where N is the number of keys in the database", Syntax: "pattern",
			Summary: "Returns all keys that match a pattern.",
			Tips:    "request_policy:all_shards nondeterministic_output_order",
			Handling: command.Handling{
				Scope: command.ScopeCluster, Role: command.RoleOnData,
				Traits: command.AboutAllKeys, Tag: command.TagKeys,
			},
		},
	}
	randomKey := &command.Spec{
		Name: "randomkey", Flags: command.FlagReadOnly,
		Since: "1.0.0", Complexity: "O(1)",
		Summary: "Returns a random key.",
		Tips:    "request_policy:all_shards response_policy:special nondeterministic_output",
		Handling: command.Handling{
			Scope: command.ScopeCluster, Role: command.RoleOnData, Tag: command.TagRandomKey,
		},
	}
	return append(slices.Concat(specs, renameCommands(), sortCommands()), objectCommand(), randomKey)
}

// expiryCommands returns the specs of the commands that set, remove and report a key's expiry.
func expiryCommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "expire", Flags: command.FastWrite, KeyFlags: "RW update",
			Since: "1.0.0", Syntax: "key seconds" + parse.ConditionSyntax,
			Summary:   "Sets a key's time to live in seconds.",
			Execution: command.Execution{Encode: encodeExpiry(parse.InSeconds), Reply: command.ReplyInt},
			// A TTL of at least one second is treated as removing no elements, so the write does
			// not have to wait for clients that are blocked on the key.
			Blocking: command.Blocking{Keeps: command.KeepsIfTTL(1)},
		},
		{
			Name: "pexpire", Like: "expire",
			Since: "2.6.0", Syntax: "key milliseconds" + parse.ConditionSyntax,
			Summary:   "Sets a key's time to live in milliseconds.",
			Execution: command.Execution{Encode: encodeExpiry(parse.InMillis)},
			Blocking:  command.Blocking{Keeps: command.KeepsIfTTL(1000)},
		},
		{
			Name: "expireat", Like: "expire",
			Since: "1.2.0", Syntax: "key unix-time-seconds" + parse.ConditionSyntax,
			Summary:   "Sets a key to expire at a Unix time in seconds.",
			Execution: command.Execution{Encode: encodeExpiry(parse.AtSeconds)},
			Blocking:  command.Blocking{Keeps: command.KeepsNothing},
		},
		{
			Name: "pexpireat", Like: "expire",
			Since: "2.6.0", Syntax: "key unix-time-milliseconds" + parse.ConditionSyntax,
			Summary:   "Sets a key to expire at a Unix time in milliseconds.",
			Execution: command.Execution{Encode: encodeExpiry(parse.AtMillis)},
			Blocking:  command.Blocking{Keeps: command.KeepsNothing},
		},
		{
			Name: "persist", Like: "expire",
			Since: "2.2.0", Syntax: "key",
			Summary:   "Removes a key's expiry.",
			Execution: command.Execution{Encode: encodePersist},
			Blocking:  command.Blocking{Keeps: command.KeepsAll},
		},

		{
			Name: "ttl", Flags: command.FastRead,
			Since: "1.0.0", Syntax: "key",
			Summary: "Returns a key's time to live in seconds, -1 if it has no expiry, or -2 if there " +
				"is no such key.",
			Tips:      "nondeterministic_output",
			Do:        doTTL(true, 1000),
			Handling:  command.Handling{Traits: command.NoTouch},
			Execution: command.Execution{ShortRead: true},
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
			Summary:   "Returns a key's expiry in Unix seconds, -1 if it has no expiry, or -2 if there is no such key.",
			Do:        doTTL(false, 1000),
			Handling:  command.Handling{Traits: command.NoTouch},
			Execution: command.Execution{ShortRead: true},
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
