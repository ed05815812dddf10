package catalog

import "github.com/prakashpandey/vegadb/internal/command"

// clusterCommands returns the commands that Redis Cluster clients use to discover the topology and
// route their requests.
func clusterCommands() []*command.Spec {

	specs := []*command.Spec{
		{
			Name: "cluster", Since: "3.0.0", SubFlags: command.FlagStale,
			Scope: command.ScopeCluster, Role: command.RoleFrontEnd,
			Summary: "Commands about slots and nodes.",
			Subs:    clusterSubcommands(),
		},
		{
			Name: "clusterscan", Flags: command.FlagReadOnly | command.FlagNoScript,
			Categories: "keyspace", Since: "9.1.0",
			Complexity: "O(1) for each call, O(N) for all keys",
			Syntax:     "cursor [MATCH pattern] [COUNT count:integer] [TYPE type] [SLOT slot:integer]",
			Scope:      command.ScopeCluster, Role: command.RoleRefused, Tag: command.TagClusterScan,
			Summary: "Lists the keys of the whole cluster page by page. The hash tag of a cursor leads to its node.",
			Tips:    "nondeterministic_output request_policy:special response_policy:special",
		},
		{
			Name: "asking", Flags: command.FlagFast | command.FlagNoScript,
			Categories: "connection", Since: "3.0.0",
			Scope: command.ScopeConnection, Role: command.RoleFrontEnd, Access: command.AccessRead,
			Summary: "Marks the next request as redirected by ASK. VegaDB never sends ASK, so this has no effect.",
		},
		{
			Name: "readonly", Flags: immediate | command.FlagNoScript,
			Categories: "connection", Since: "3.0.0", Complexity: "O(1)",
			Scope: command.ScopeConnection, Role: command.RoleFrontEnd, Access: command.AccessRead,
			Summary: "At the Redis Cluster port, allows stale reads from any replica, unless VEGA CONSISTENCY is set.",
		},
		{
			Name: "readwrite", Like: "readonly",
			Access:  command.AccessRead,
			Summary: "Ends READONLY.",
		},
	}
	return command.InGroup("cluster", specs)
}

func clusterSubcommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "keyslot", Complexity: "O(N), N being the length of the key",
			Syntax: "key:string",
			Scope:  command.ScopeConnection, Access: command.AccessRead,
			Summary: "Returns the slot of a key.",
		},
		{
			Name: "info", Flags: command.FlagNoScript, Complexity: "O(1)", Tips: tipsAnyOutput,
			Access: command.AccessRead, Traits: command.TextReply,
			Summary: "Describes the state of the cluster.",
		},
		{
			Name: "slots", Flags: command.FlagNoScript,
			Complexity: "O(N), N being the number of nodes", Tips: tipsAnyOutput,
			Access:  command.AccessRead,
			Summary: "Returns the slots and the nodes that have them.",
		},
		{
			Name: "shards", Like: "slots", Since: "7.0.0",
			Access:  command.AccessRead,
			Summary: "Returns the slots and nodes of each shard.",
		},
		{
			Name: "nodes", Like: "slots",
			Access: command.AccessRead, Traits: command.TextReply,
			Summary: "Describes the nodes, a line for each.",
		},
		{
			Name: "myid", Complexity: "O(1)",
			Scope: command.ScopeNode, Access: command.AccessRead,
			Summary: "Returns the node's ID.",
		},
		{
			Name: "myshardid", Flags: command.FlagNoScript, Since: "7.2.0", Complexity: "O(1)",
			Tips:  tipsAnyOutput,
			Scope: command.ScopeNode, Access: command.AccessRead,
			Summary: "Returns the ID of the node's shard, which is the ID of the node.",
		},
		{
			Name: "links", Like: "slots", Since: "7.0.0",
			Scope: command.ScopeNode, Access: command.AccessRead,
			Summary: "Lists the nodes to which this node is connected.",
		},
		{
			Name: "replicas", Flags: forAdmins, Since: "5.0.0",
			Complexity: "O(N), N being the number of nodes", Tips: tipsAnyOutput,
			Syntax:  "node-id:string",
			Access:  command.AccessInspect,
			Summary: "Describes the nodes with replicas of the partitions that a node leads.",
		},
		{
			Name: "slaves", Like: "replicas", Since: "3.0.0",
			Access:  command.AccessInspect,
			Summary: "The old name of CLUSTER REPLICAS.",
		},
		{
			Name: "countkeysinslot", Flags: command.FlagNoScript,
			Complexity: "O(N), N being the number of keys in the partition",
			Syntax:     "slot:integer",
			Role:       command.RoleRefused, Access: command.AccessRead, Tag: command.TagCountKeysInSlot,
			Summary: "Returns the number of keys in a slot on this node.",
		},
		{
			Name: "getkeysinslot", Flags: command.FlagNoScript,
			Complexity: "O(N), N being the number of keys in the partition",
			Syntax:     "slot:integer count", Tips: tipsAnyOutput,
			Role: command.RoleRefused, Access: command.AccessRead, Tag: command.TagGetKeysInSlot,
			Summary: "Returns keys in a slot on this node.",
		},
		{
			Name: "slot-stats", Flags: command.FlagNoScript, Since: "8.2.0",
			Complexity: "O(N), N being the number of keys in the partitions of the slots",
			Syntax: "filter:(orderby:(ORDERBY metric [LIMIT limit:integer] order:[ASC | DESC]) | " +
				"slotsrange:(SLOTSRANGE start-slot:integer end-slot:integer))",
			Scope: command.ScopeNode, Role: command.RoleRefused, Access: command.AccessRead,
			Traits: command.NeedsNode, Tag: command.TagSlotStats,
			Summary: "Returns the number of keys (key-count) in each slot that this node leads.",
			Tips:    "nondeterministic_output request_policy:all_shards",
		},
		command.HelpSubcommand("5.0.0"),
	}
}
