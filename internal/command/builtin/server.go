package builtin

import "github.com/prakashpandey/vegadb/internal/command"

// serverCommands returns the commands that administer the server or operate on whole databases. The
// definitions are only metadata; the commands are implemented elsewhere. Besides the documentation
// that COMMAND DOCS reports, they use these fields:
//   - Scope is what the command applies to: the connection, one node or the whole cluster.
//   - Role is how it is handled after MULTI: queued (RoleOnData and RoleAnywhere), run after the
//     rest of the transaction (RoleFrontEnd), or not allowed (RoleRejected).
//   - Access classifies it for the audit log and read-only consoles.
//   - The trait NeedsNode means that a router, which forwards requests but stores no data, rejects
//     it.
//   - Tag is a constant by which other packages recognize the command.
//   - Like names an earlier command from which unset fields, except Access and Tag, are copied.
func serverCommands() []*command.Spec {
	everyKey := "O(N), where N is the number of keys in the database"
	specs := []*command.Spec{
		{
			Name: "dbsize", Flags: command.FastRead,
			Categories: "keyspace", Since: "1.0.0",
			Summary: "Returns the number of keys in the selected database.",
			Tips:    "request_policy:all_shards response_policy:agg_sum",
			Handling: command.Handling{
				Scope: command.ScopeCluster, Role: command.RoleOnData,
				Traits: command.AboutAllKeys, Tag: command.TagDBSize,
			},
		},
		{
			Name: "flushall", Flags: command.FlagWrite,
			Categories: "keyspace dangerous", Since: "1.0.0", Complexity: everyKey,
			Syntax:  "flush-type:[ASYNC | SYNC]",
			Summary: "Removes all keys from all databases. In a cluster, this applies to all nodes.",
			Tips:    tipsAllShardsSucceed,
			Handling: command.Handling{
				Scope: command.ScopeCluster, Role: command.RoleOnData,
				Traits: command.AboutAllKeys, Tag: command.TagFlushAll,
			},
		},
		{
			Name: "flushdb", Like: "flushall",
			Summary:  "Removes all keys from the selected database.",
			Handling: command.Handling{Tag: command.TagFlushDB},
		},
		{
			Name: "swapdb", Flags: command.FastWrite | command.FlagNoScript,
			Categories: "keyspace dangerous", Since: "4.0.0",
			Syntax:  "index1:integer index2:integer",
			Summary: "Swaps the contents of two databases.",
			Handling: command.Handling{
				Scope: command.ScopeCluster, Role: command.RoleRejected, Tag: command.TagSwapDB,
			},
			Targets:   command.Targets{FindDatabases: command.ArgsFrom(1)},
			Execution: command.Execution{Reply: command.ReplyOK},
		},
		{
			Name:  "save",
			Flags: forAdmins | command.FlagNoAsyncLoading,
			Since: "1.0.0", Complexity: everyKey,
			Summary: "Writes a snapshot and replies when it is complete.",
			Handling: command.Handling{
				Scope: command.ScopeNode, Role: command.RoleRejected, Traits: command.NeedsNode,
			},
		},
		{
			Name: "bgsave", Flags: forAdmins | command.FlagNoAsyncLoading,
			Since: "1.0.0", Complexity: "O(1)", Syntax: "operation:[SCHEDULE | CANCEL]",
			Summary: "Starts writing a snapshot in the background, or cancels it.",
			Handling: command.Handling{
				Scope: command.ScopeNode, Role: command.RoleFrontEnd, Traits: command.NeedsNode,
			},
		},
		{
			Name: "bgrewriteaof", Flags: forAdmins | command.FlagNoAsyncLoading, Since: "1.0.0", Complexity: "O(1)",
			Summary: "Starts writing a snapshot in the background, and erases deleted values from the files.",
			Handling: command.Handling{
				Scope: command.ScopeNode, Role: command.RoleFrontEnd, Traits: command.NeedsNode,
			},
		},
		{
			Name: "sync", Like: "save",
			Summary:  "Sends the data of the whole cluster as a Redis RDB file, for redis-cli --rdb.",
			Handling: command.Handling{Scope: command.ScopeCluster},
		},
		{
			Name: "replconf", Since: "3.0.0", Complexity: "O(1)",
			Flags:    forAdmins | command.AlwaysServed | command.FlagAllowBusy,
			Syntax:   "[setting:(option value)]...",
			Summary:  "Sets options for SYNC.",
			Handling: command.Handling{Scope: command.ScopeConnection, Role: command.RoleRejected},
		},
		{
			Name: "lolwut", Flags: command.FastRead,
			Since: "5.0.0", Syntax: "[VERSION version:integer]",
			Summary: "Returns the version of VegaDB.",
			Handling: command.Handling{
				Scope: command.ScopeNode, Role: command.RoleFrontEnd, Traits: command.TextReply,
			},
		},
		{
			Name: "module", Since: "4.0.0",
			Summary:  "Commands for modules. VegaDB does not support loading modules.",
			Handling: command.Handling{Scope: command.ScopeConnection, Role: command.RoleFrontEnd},
			Subs: []*command.Spec{
				{
					Name:       "list",
					Flags:      forAdmins,
					Complexity: "O(1)",
					Summary:    `Lists the modules "bf", "ReJSON" and "search", whose commands are built in.`,
					Tips:       tipsUnordered,
					Handling:   command.Handling{Access: command.AccessInspect},
				},
				command.HelpSubcommand("5.0.0"),
			},
		},
		{
			Name: "lastsave", Flags: immediate,
			Categories: "admin dangerous", Since: "1.0.0",
			Summary: "Returns the Unix time of the most recent snapshot, in seconds.",
			Tips:    tipsNondeterministic,
			Handling: command.Handling{
				Scope: command.ScopeNode, Role: command.RoleAnywhere,
				Access: command.AccessInspect, Traits: command.NeedsNode,
			},
		},
		{
			Name: "info", Flags: command.AlwaysServed,
			Categories: "dangerous", Since: "1.0.0", Complexity: "O(1)",
			Syntax:  "[section...]",
			Summary: "Describes the server and its state.",
			Tips:    "nondeterministic_output request_policy:all_shards response_policy:special",
			Handling: command.Handling{
				Scope: command.ScopeNode, Role: command.RoleFrontEnd, Access: command.AccessRead,
				Traits: command.TextReply | command.Setup,
			},
		},
		{
			Name: "config", Since: "2.0.0", SubFlags: forAdmins | command.AlwaysServed,
			Summary:  "Commands for reading and changing settings.",
			Handling: command.Handling{Scope: command.ScopeCluster, Role: command.RoleFrontEnd},
			Subs:     configSubcommands(),
		},
		{
			Name: "time", Flags: immediate,
			Since:   "2.6.0",
			Summary: "Returns the server's time.",
			Tips:    tipsNondeterministic,
			Handling: command.Handling{
				Scope: command.ScopeNode, Role: command.RoleAnywhere, Access: command.AccessRead,
				Tag: command.TagTime,
			},
		},
		{
			Name: "shutdown", Flags: forAdmins |
				command.AlwaysServed | command.FlagAllowBusy,
			Since: "1.0.0", Complexity: "O(1), or the same as SAVE if that option is given",
			Syntax:  "save-selector:[NOSAVE | SAVE] [NOW] [FORCE] [SAFE] [FAILOVER] [ABORT]",
			Summary: "Stops the server after finishing running commands and flushing the log.",
			Handling: command.Handling{
				Scope: command.ScopeNode, Role: command.RoleRejected, Traits: command.NeedsNode,
				Tag: command.TagShutdown,
			},
		},
	}
	return command.InGroup("server", specs)
}

func configSubcommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "get", Complexity: "O(N), where N is the number of settings",
			Syntax:  "parameter...",
			Summary: "Returns the settings whose names match the given patterns.",
			Handling: command.Handling{
				Scope: command.ScopeNode, Access: command.AccessInspect, Traits: command.Setup,
			},
		},
		{
			Name:       "set",
			Complexity: "O(N), where N is the number of settings given",
			Syntax:     "data:(parameter value)...",
			Summary:    "Changes settings at run time, if they can be changed without a restart.",
			Tips:       tipsAllNodesSucceed,
			Handling:   command.Handling{Tag: command.TagConfigSet, Traits: command.Setup},
		},
		{
			Name: "rewrite", Since: "2.8.0", Complexity: "O(1)",
			Summary: "Writes the current settings to the server's `--config` file. It never changes a `redis.conf`.",
			Tips:    tipsAllNodesSucceed,
		},
		{
			Name: "resetstat", Complexity: "O(1)",
			Summary:  "Resets the counters reported by INFO.",
			Tips:     tipsAllNodesSucceed,
			Handling: command.Handling{Scope: command.ScopeNode},
		},
		command.HelpSubcommand("5.0.0"),
	}
}
