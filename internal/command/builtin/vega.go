package builtin

import (
	"strconv"

	"github.com/prakashpandey/vegadb/internal/command"
)

// vegaCommands returns the VEGA command, whose subcommands provide features that do not exist in
// Redis. Besides the documentation that COMMAND DOCS reports, the definitions use these fields:
//   - Do implements the subcommand. Those without Do are implemented by the server or, if they have
//     KindEngine, by package engine.
//   - Role is how it is handled after MULTI. RoleRejected does not allow it in a transaction.
//   - Access classifies it for the audit log and read-only consoles.
//   - PermissionsOf names another command whose ACL rules apply to it.
//   - The trait Envelope marks a subcommand that wraps other commands.
//   - MayBeLong selects the arguments that are exempt from the size limits on keys and values.
//   - Like names an earlier subcommand from which unset fields, except Access and Tag, are copied.
func vegaCommands() []*command.Spec {

	return []*command.Spec{{
		Name: "vega", Group: "vegadb", Since: "7.2.0",
		Summary: "Commands for features that are specific to VegaDB.",
		Handling: command.Handling{
			Scope: command.ScopeConnection, Role: command.RoleRejected, Traits: command.Unbatched,
		},
		Subs: []*command.Spec{
			{
				Name: "consistency", Flags: immediate | command.FlagNoScript,
				Categories: "connection",
				Syntax:     "[level:(LINEARIZABLE | LEASE | SESSION | BOUNDED milliseconds:integer | LOCAL | DEFAULT)]",
				Summary:    "Returns or sets the consistency level of this connection's reads in a cluster.",
				Handling:   command.Handling{Access: command.AccessRead},
			},
			{
				Name: "info", Flags: immediate | command.FlagNoScript, Categories: "connection",
				Complexity: "O(N), where N is the number of partitions",
				Tips:       tipsNondeterministic,
				Summary:    "Describes the node's partitions in the cluster, and this connection.",
				Handling: command.Handling{
					Scope: command.ScopeNode, Role: command.RoleFrontEnd,
					Access: command.AccessRead, Traits: command.TextReply,
				},
			},
			{
				Name: "exec", Flags: command.FlagNoScript, Categories: "transaction",
				Complexity: "Depends on the commands",
				Syntax:     "numkeys:integer [keys:(key version)...] [command:(count argument...)...]",
				KeyFlags:   "RW access update",
				Summary: "Executes a transaction in a single request, provided that the keys still have " +
					"the given versions, as returned by VEGA VERSION. The version * always matches. Each " +
					"command is preceded by the number of its arguments.",
				Handling: command.Handling{
					PermissionsOf: "exec", Access: command.AccessRun, Traits: command.Envelope,
				},
				Targets:   command.Targets{FindKeys: keysAfterCount(2)},
				Execution: command.Execution{Kind: command.KindEngine},
			},
			{
				Name: "commit", Like: "exec",
				Summary: "Like VEGA EXEC, but all or nothing: if a command fails, no changes are applied " +
					"and that command's error is returned.",
				Handling: command.Handling{Access: command.AccessRun, Tag: command.TagVegaCommit},
			},
			{
				Name: "version", Flags: command.FastRead,
				FirstKey: 2, LastKey: -1, KeyFlags: "RO",
				Complexity: "O(N), where N is the number of keys", Syntax: "key...", Do: doVersion,
				Summary: "Returns the version of each key, or 0 if the key does not exist. Every write to " +
					"a key changes its version.",
				Handling:  command.Handling{Tag: command.TagVegaVersion, Traits: command.NoTouch},
				Execution: command.Execution{Merge: command.MergeArray},
			},
			{
				Name: "move", Flags: command.FlagWrite, FirstKey: 2,
				LastKey: 3, KeyFlags: "RW access delete",
				Complexity: "O(1)", Syntax: "key newkey:key", Do: doMove,
				Summary: "Implements MOVE by renaming key to newkey, provided that key exists and newkey " +
					"does not. Returns whether the key was renamed.",
				Handling: command.Handling{PermissionsOf: "move"},
				Events:   command.Events{Event: "move_from", OtherEvent: "move_to", GenericEvents: true},
			},
			{
				Name: "replay", Flags: command.FlagWrite | command.FlagNoScript,
				Categories: "admin dangerous", Complexity: "Depends on the writes",
				Syntax:   "key expected writes",
				FirstKey: 2, LastKey: 2, KeyFlags: "RW access update",
				Summary: "Applies writes from another cluster's change log to a standby in one " +
					"transaction, provided that the key has the expected value. Returns whether the value " +
					"matched. Used by vega-client follow.",
				Handling:  command.Handling{Tag: command.TagVegaReplay},
				Execution: command.Execution{Kind: command.KindEngine},
				// Argument 2 is the key. The expected value and the writes follow it.
				Costs: command.Costs{MayBeLong: func(place int) bool { return place > 2 }},
			},
			{
				// Nodes validate only the structure of a chunk, so this command is restricted to
				// administrators.
				Name: "stage", Flags: command.GrowingWrite | command.FlagNoScript,
				Categories: "admin dangerous", Complexity: "O(N), where N is the size of the chunk",
				Syntax: "key checksum:integer chunk", Do: doStage,
				FirstKey: 2, LastKey: 2, KeyFlags: "OW update",
				Summary: "Appends a chunk to a large value that remains invisible to clients until VEGA " +
					"INSTALL. Used by vega-client to restore and load data.",
				Handling: command.Handling{PermissionsOf: "acl|setuser", Role: command.RoleRejected},
				// Argument 4 is the chunk.
				Costs: command.Costs{MayBeLong: func(place int) bool { return place == 4 }},
			},
			{
				Name: "install", Like: "stage", Complexity: "O(1) for collections",
				Flags:  command.FlagWrite | command.FlagNoScript,
				Syntax: "key checksum:integer unix-time-milliseconds:unix-time condition:(NX | REPLACE)", Do: doInstall,
				Summary: "Sets a key to the value built by VEGA STAGE, with the given expiry (0 for no " +
					"expiry), and returns whether the key was set. A checksum of 0 discards the " +
					"staged value instead.",
				Events: command.Events{Event: "restore", GenericEvents: true},
			},
			{
				Name: "trace", Flags: immediate | command.FlagNoScript, Categories: "connection",
				Syntax: "[traceparent]",
				Summary: "Sets the W3C Trace Context for this connection's subsequent commands, or clears " +
					"it if no argument is given. Takes effect only if otlp-endpoint is set on the server.",
				Handling: command.Handling{Access: command.AccessRead},
			},
			command.HelpSubcommand("7.2.0"),
		},
	}}
}

// doVersion executes VEGA VERSION. It replies with each key's version as a decimal string, or "0"
// if the key does not exist.
func doVersion(c *command.Call) {
	c.W.Array(len(c.Args) - 2)
	for _, key := range c.Args[2:] {
		if e := c.Peek(key); e != nil {
			c.W.BulkString(strconv.FormatUint(c.VersionOffset.Version(e.Version), 10))
		} else {
			c.W.BulkString("0")
		}
	}
}

// doMove executes VEGA MOVE. Because a key's database is encoded in its stored name, moving a key
// to another database amounts to renaming it.
func doMove(c *command.Call) {
	from := c.Args[2]
	to := c.Args[3]
	if c.Peek(from) == nil || c.Peek(to) != nil {
		c.W.Int(0)
		return
	}
	c.Move(from, to, c.ExpiryOf(from))
	c.W.Int(1)
}
