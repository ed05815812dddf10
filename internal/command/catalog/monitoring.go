package catalog

import "github.com/prakashpandey/vegadb/internal/command"

// Values of Spec.Tips that several commands share. Tips tell cluster clients where to send a
// command and how to combine the replies.
const (
	tipsAllNodesSucceed  = "request_policy:all_nodes response_policy:all_succeeded"
	tipsAllShardsSucceed = "request_policy:all_shards response_policy:all_succeeded"
	tipsAnyOutput        = "nondeterministic_output"
	tipsAnyOrder         = "nondeterministic_output_order"
)

// monitoringCommands returns the commands that administrators and monitoring tools use to observe
// the server, along with WAIT and WAITAOF.
func monitoringCommands() []*command.Spec {
	const admin = forAdmins | command.AlwaysServed
	specs := []*command.Spec{
		{
			Name: "role", Flags: notInScripts | command.FlagFast, Categories: "admin dangerous", Since: "2.8.12",
			Scope: command.ScopeNode, Role: command.RoleFrontEnd, Access: command.AccessRead,
			Summary: "Returns master, the number of log entries, and no replicas: each node can take writes.",
		},
		{
			Name: "monitor", Flags: admin, Since: "1.0.0", Complexity: "O(1)",
			Scope: command.ScopeNode, Role: command.RoleRefused, Tag: command.TagMonitor,
			Summary: "Shows each command that RESP clients of this node execute, from now on.",
		},
		{
			Name: "slowlog", Since: "2.2.12", SubFlags: admin,
			Scope: command.ScopeNode, Role: command.RoleFrontEnd,
			Summary: "Commands about the last commands that were slow: by default, 100 ms or more.",
			Subs: []*command.Spec{
				{
					Name:       "get",
					Complexity: "O(N), N being the number of entries", Syntax: "[count:integer]",
					Access:  command.AccessInspect,
					Summary: "Returns the last slow commands; by default, with scripts and keys but no values.",
					Tips:    "request_policy:all_nodes nondeterministic_output",
				},
				{
					Name: "len", Complexity: "O(1)",
					Tips:    "request_policy:all_nodes response_policy:agg_sum nondeterministic_output",
					Access:  command.AccessInspect,
					Summary: "Returns the number of slow commands that the server remembers.",
				},
				{
					Name: "reset", Complexity: "O(1)",
					Tips:    tipsAllNodesSucceed,
					Summary: "Forgets the slow commands.",
				},
				command.HelpSubcommand("6.2.0"),
			},
		},
		{
			Name: "latency", Since: "2.8.13", SubFlags: admin,
			Scope: command.ScopeNode, Role: command.RoleFrontEnd,
			Summary: "Commands about latency.",
			Subs:    latencySubcommands(),
		},
		{
			Name: "commandlog", Since: "8.1.0", SubFlags: admin,
			Scope: command.ScopeNode, Role: command.RoleFrontEnd,
			Summary: "Commands about the last commands that were slow, or had a large request or reply.",
			Subs:    commandLogSubcommands(),
		},
		{
			Name: "hotkeys", Since: "8.6.0", SubFlags: forAdmins,
			Scope: command.ScopeNode, Role: command.RoleFrontEnd,
			Summary: "Commands that find the keys on which RESP clients of this node spend most time or bytes.",
			Subs:    hotKeysSubcommands(),
		},
	}
	return append(command.InGroup("server", specs), waitCommands()...)
}

func commandLogSubcommands() []*command.Spec {
	const kind = "type:(SLOW | LARGE-REQUEST | LARGE-REPLY)"
	return []*command.Spec{
		{
			Name:       "get",
			Complexity: "O(N), N being the number of entries", Syntax: "count:integer " + kind,
			Access:  command.AccessInspect,
			Summary: "Returns the last commands of a log; with -1, all. The log SLOW is that of SLOWLOG.",
			Tips:    "request_policy:all_nodes nondeterministic_output",
		},
		{
			Name: "len", Complexity: "O(1)", Syntax: kind,
			Access:  command.AccessInspect,
			Summary: "Returns the number of commands in a log.",
			Tips:    "request_policy:all_nodes response_policy:agg_sum nondeterministic_output",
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
			Summary: "Starts to measure commands, and to add up the results by key.",
		},
		{
			Name: "stop", Complexity: "O(1)", Tips: tips,
			Summary: "Stops measuring, and keeps the results.",
		},
		{
			Name: "get", Complexity: "O(1)",
			Tips:    "nondeterministic_output request_policy:special response_policy:special",
			Access:  command.AccessInspect,
			Summary: "Returns the totals, and the keys with most time and most bytes.",
		},
		{
			Name: "reset", Complexity: "O(1)", Tips: tips,
			Summary: "Forgets the results after a stop.",
		},
		command.HelpSubcommand("8.6.0"),
	}
}

func latencySubcommands() []*command.Spec {
	tips := "nondeterministic_output request_policy:all_nodes response_policy:special"
	return []*command.Spec{
		{
			Name: "latest", Complexity: "O(1)", Tips: tips,
			Access:  command.AccessInspect,
			Summary: "Returns the latest and the longest slow command, as the event command.",
		},
		{
			Name: "history", Complexity: "O(1)", Syntax: "event", Tips: tips,
			Access:  command.AccessInspect,
			Summary: "Returns the times of the event command and how long each took, in milliseconds.",
		},
		{
			Name: "reset", Complexity: "O(1)", Syntax: "[event...]",
			Summary: "Forgets events, and returns of how many kinds. SLOWLOG keeps them.",
			Tips:    "request_policy:all_nodes response_policy:agg_sum",
		},
		{
			Name: "histogram", Since: "7.0.0",
			Complexity: "O(N), N being the number of commands", Syntax: "[command...]", Tips: tips,
			Access:  command.AccessInspect,
			Summary: "Returns how many calls of each command took up to 1 µs, 4 µs, 16 µs and so on.",
		},
		{
			Name: "doctor", Complexity: "O(1)", Tips: tips,
			Access: command.AccessInspect, Traits: command.TextReply,
			Summary: "Describes the slow commands in a sentence.",
		},
		command.HelpSubcommand("2.8.13"),
	}
}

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
			Categories: "-keyspace connection",
			Scope:      command.ScopeConnection, Role: command.RoleAnywhere, Access: command.AccessRead,
			Summary: "Waits until replicas have this connection's writes, and returns how many do.",
		},
		{
			Name: "waitaof", Like: "wait",
			Since:  "7.2.0",
			Syntax: "numlocal:integer numreplicas:integer timeout:integer",
			Role:   command.RoleOnData, Access: command.AccessRead,
			Summary: "Waits until this connection's writes are on the disk, " +
				"and returns on how many nodes they are: leaders (0 or 1), and replicas.",
		},
	}
}
