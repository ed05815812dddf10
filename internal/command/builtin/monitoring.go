package builtin

import "github.com/prakashpandey/vegadb/internal/command"

// Values of Spec.Tips that several commands share. Tips tell cluster clients where to send a
// command and how to combine the replies.
const (
	tipsAllNodesSucceed  = "request_policy:all_nodes response_policy:all_succeeded"
	tipsAllShardsSucceed = "request_policy:all_shards response_policy:all_succeeded"
	tipsNondeterministic = "nondeterministic_output"
	tipsUnordered        = "nondeterministic_output_order"
)

// monitoringCommands returns the commands that administrators and monitoring tools use to observe
// the server, along with WAIT and WAITAOF. The definitions are only metadata; the commands are
// implemented elsewhere. Besides the documentation that COMMAND DOCS reports, they use these
// fields:
//   - Scope is what the command applies to. ScopeNode means the node that the client is connected
//     to.
//   - Role is how it is handled after MULTI: queued (RoleAnywhere and RoleOnData), run after the
//     rest of the transaction (RoleFrontEnd), or not allowed (RoleRejected).
//   - Access classifies it for the audit log and read-only consoles. AccessInspect marks a command
//     that changes nothing but reveals administrative information.
//
// Subcommands inherit the Scope, Role and SubFlags of their parent.
func monitoringCommands() []*command.Spec {
	const admin = forAdmins | command.AlwaysServed
	specs := []*command.Spec{
		{
			Name: "role", Flags: notInScripts | command.FlagFast, Categories: "admin dangerous", Since: "2.8.12",
			Summary: "Returns the node's role, the number of log entries and an empty list of replicas. " +
				`The role is always "master", because every node accepts writes.`,
			Handling: command.Handling{
				Scope: command.ScopeNode, Role: command.RoleFrontEnd, Access: command.AccessRead,
			},
		},
		{
			Name: "monitor", Flags: admin, Since: "1.0.0", Complexity: "O(1)",
			Summary: "Streams every command that RESP clients execute on this node.",
			Handling: command.Handling{
				Scope: command.ScopeNode, Role: command.RoleRejected, Tag: command.TagMonitor,
			},
		},
		{
			Name: "slowlog", Since: "2.2.12", SubFlags: admin,
			Summary:  "Commands for the log of recent slow commands. The default threshold is 100 ms.",
			Handling: command.Handling{Scope: command.ScopeNode, Role: command.RoleFrontEnd},
			Subs: []*command.Spec{
				{
					Name:       "get",
					Complexity: "O(N), where N is the number of entries", Syntax: "[count:integer]",
					Summary: "Returns the most recent slow commands. By default, the entries include " +
						"scripts and keys, but not values.",
					Tips:     "request_policy:all_nodes nondeterministic_output",
					Handling: command.Handling{Access: command.AccessInspect},
				},
				{
					Name: "len", Complexity: "O(1)",
					Tips:     "request_policy:all_nodes response_policy:agg_sum nondeterministic_output",
					Summary:  "Returns the number of entries in the slow log.",
					Handling: command.Handling{Access: command.AccessInspect},
				},
				{
					Name: "reset", Complexity: "O(1)",
					Tips:    tipsAllNodesSucceed,
					Summary: "Clears the slow log.",
				},
				command.HelpSubcommand("6.2.0"),
			},
		},
		{
			Name: "latency", Since: "2.8.13", SubFlags: admin,
			Summary:  "Commands for diagnosing latency.",
			Handling: command.Handling{Scope: command.ScopeNode, Role: command.RoleFrontEnd},
			Subs:     latencySubcommands(),
		},
		{
			Name: "commandlog", Since: "8.1.0", SubFlags: admin,
			Summary:  "Commands for the logs of recent slow commands, large requests and large replies.",
			Handling: command.Handling{Scope: command.ScopeNode, Role: command.RoleFrontEnd},
			Subs:     commandLogSubcommands(),
		},
		{
			Name: "hotkeys", Since: "8.6.0", SubFlags: forAdmins,
			Summary: "Commands for finding the keys that account for the most time or traffic among this " +
				"node's RESP clients.",
			Handling: command.Handling{Scope: command.ScopeNode, Role: command.RoleFrontEnd},
			Subs:     hotKeysSubcommands(),
		},
	}
	return append(command.InGroup("server", specs), waitCommands()...)
}

func commandLogSubcommands() []*command.Spec {
	const kind = "type:(SLOW | LARGE-REQUEST | LARGE-REPLY)"
	return []*command.Spec{
		{
			Name:       "get",
			Complexity: "O(N), where N is the number of entries", Syntax: "count:integer " + kind,
			Summary: "Returns the most recent entries of a log, or all entries if count is -1. The SLOW " +
				"log is the same as SLOWLOG.",
			Tips:     "request_policy:all_nodes nondeterministic_output",
			Handling: command.Handling{Access: command.AccessInspect},
		},
		{
			Name: "len", Complexity: "O(1)", Syntax: kind,
			Summary:  "Returns the number of entries in a log.",
			Tips:     "request_policy:all_nodes response_policy:agg_sum nondeterministic_output",
			Handling: command.Handling{Access: command.AccessInspect},
		},
		{
			Name: "reset", Complexity: "O(1)", Syntax: kind,
			Summary: "Empties a log.",
			Tips:    tipsAllNodesSucceed,
		},
		command.HelpSubcommand("8.1.0"),
	}
}

func hotKeysSubcommands() []*command.Spec {
	tips := "request_policy:special"
	return []*command.Spec{
		{
			Name: "start", Arity: -2, Complexity: "O(1)", Tips: tips,
			Syntax: "metrics:(METRICS count:integer [CPU] [NET]) [COUNT k:integer] [DURATION seconds:integer] " +
				"[SAMPLE ratio:integer] slots:[SLOTS count:integer slot:integer...]",
			Summary: "Starts measuring commands and aggregating the results by key.",
		},
		{
			Name: "stop", Complexity: "O(1)", Tips: tips,
			Summary: "Stops measuring and keeps the results.",
		},
		{
			Name: "get", Complexity: "O(1)",
			Tips:     "nondeterministic_output request_policy:special response_policy:special",
			Summary:  "Returns the totals and the top keys by time and by bytes.",
			Handling: command.Handling{Access: command.AccessInspect},
		},
		{
			Name: "reset", Complexity: "O(1)", Tips: tips,
			Summary: "Discards the results of a measurement that has stopped.",
		},
		command.HelpSubcommand("8.6.0"),
	}
}

func latencySubcommands() []*command.Spec {
	tips := "nondeterministic_output request_policy:all_nodes response_policy:special"
	return []*command.Spec{
		{
			Name: "latest", Complexity: "O(1)", Tips: tips,
			Summary: "Returns the most recent and the highest latency among slow commands, under the event " +
				`name "command".`,
			Handling: command.Handling{Access: command.AccessInspect},
		},
		{
			Name: "history", Complexity: "O(1)", Syntax: "event", Tips: tips,
			Summary: "Returns the time and the duration, in milliseconds, of each slow command. The event " +
				`name must be "command".`,
			Handling: command.Handling{Access: command.AccessInspect},
		},
		{
			Name: "reset", Complexity: "O(1)", Syntax: "[event...]",
			Summary: "Clears the history of latency events and returns the number of event types cleared. " +
				"SLOWLOG is not affected.",
			Tips: "request_policy:all_nodes response_policy:agg_sum",
		},
		{
			Name: "histogram", Since: "7.0.0",
			Complexity: "O(N), where N is the number of commands", Syntax: "[command...]", Tips: tips,
			Summary:  "Returns how many calls of each command took up to 1 µs, 4 µs, 16 µs and so on.",
			Handling: command.Handling{Access: command.AccessInspect},
		},
		{
			Name: "doctor", Complexity: "O(1)", Tips: tips,
			Summary:  "Summarizes the slow commands in one sentence.",
			Handling: command.Handling{Access: command.AccessInspect, Traits: command.TextReply},
		},
		command.HelpSubcommand("2.8.13"),
	}
}

// waitCommands returns WAIT and WAITAOF, which block until the connection's writes have been
// replicated or persisted.
func waitCommands() []*command.Spec {

	return []*command.Spec{
		{
			Name:       "wait",
			Group:      "generic",
			Since:      "3.0.0",
			Complexity: "O(1)",
			Syntax:     "numreplicas:integer timeout:integer",
			Tips:       "request_policy:all_shards response_policy:agg_min",
			Flags:      command.FlagBlocking,
			// A leading "-" removes an ACL category that the command would otherwise be given.
			Categories: "-keyspace connection",
			Summary: "Waits until replicas have acknowledged this connection's writes, and returns the " +
				"number that have done so.",
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleAnywhere,
				Access: command.AccessRead,
			},
		},
		{
			Name: "waitaof", Like: "wait",
			Since:  "7.2.0",
			Syntax: "numlocal:integer numreplicas:integer timeout:integer",
			Summary: "Waits until this connection's writes are on disk, and returns the number of leaders " +
				"(0 or 1) and the number of replicas that have persisted them.",
			Handling: command.Handling{Role: command.RoleOnData, Access: command.AccessRead},
		},
	}
}
