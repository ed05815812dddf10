package builtin

import "github.com/prakashpandey/vegadb/internal/command"

// clusterCommands returns the commands that Redis Cluster clients use to discover the topology and
// route their requests. The definitions are only metadata; the commands are implemented elsewhere.
// Besides the documentation that COMMAND DOCS reports, they use these fields:
//   - Scope is what the command applies to: the connection, one node or the whole cluster.
//   - Role is how it is handled after MULTI. RoleFrontEnd runs it after the rest of the
//     transaction, and RoleRejected does not allow it in a transaction.
//   - Access classifies it for the audit log and read-only consoles.
//   - Tag is a constant by which other packages recognize the command.
//   - Like names an earlier command from which unset fields, except Access and Tag, are copied.
func clusterCommands() []*command.Spec {

	specs := []*command.Spec{
		{
			Name: "cluster", Since: "3.0.0", SubFlags: command.FlagStale,
			Summary:  "Commands for inspecting the cluster's slots and nodes.",
			Handling: command.Handling{Scope: command.ScopeCluster, Role: command.RoleFrontEnd},
			Subs:     clusterSubcommands(),
		},
		{
			Name: "clusterscan", Flags: command.FlagReadOnly | command.FlagNoScript,
			Categories: "keyspace", Since: "9.1.0",
			Complexity: "O(1) per call, O(N) to iterate over all keys",
			Syntax:     "cursor [MATCH pattern] [COUNT count:integer] [TYPE type] [SLOT slot:integer]",
			Summary: "Iterates over the keys of the whole cluster. Each cursor contains a hash tag that " +
				"routes it to the right node.",
			Tips: "nondeterministic_output request_policy:special response_policy:special",
			Handling: command.Handling{
				Scope: command.ScopeCluster, Role: command.RoleRejected,
				Tag: command.TagClusterScan,
			},
		},
		{
			Name: "asking", Flags: command.FlagFast | command.FlagNoScript,
			Categories: "connection", Since: "3.0.0",
			Summary: "Marks the next request as redirected by ASK. VegaDB never sends ASK, so this has no effect.",
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleFrontEnd,
				Access: command.AccessRead,
			},
		},
		{
			Name: "readonly", Flags: immediate | command.FlagNoScript,
			Categories: "connection", Since: "3.0.0", Complexity: "O(1)",
			Summary: "On the Redis Cluster port, lets a follower serve reads, at the same consistency level.",
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleFrontEnd,
				Access: command.AccessRead,
			},
		},
		{
			Name: "readwrite", Like: "readonly",
			Summary:  "Cancels the effect of READONLY on this connection.",
			Handling: command.Handling{Access: command.AccessRead},
		},
	}
	return command.InGroup("cluster", specs)
}

// clusterSubcommands returns the subcommands of CLUSTER, which inherit its Scope and Role by
// default. In their summaries, a partition is a range of hash slots that one Raft group replicates.
func clusterSubcommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "keyslot", Complexity: "O(N), where N is the length of the key",
			Syntax:   "key:string",
			Summary:  "Returns the hash slot of a key.",
			Handling: command.Handling{Scope: command.ScopeConnection, Access: command.AccessRead},
		},
		{
			Name: "info", Flags: command.FlagNoScript, Complexity: "O(1)", Tips: tipsNondeterministic,
			Summary:  "Describes the state of the cluster.",
			Handling: command.Handling{Access: command.AccessRead, Traits: command.TextReply | command.Setup},
		},
		{
			Name: "slots", Flags: command.FlagNoScript,
			Complexity: "O(N), where N is the number of nodes", Tips: tipsNondeterministic,
			Summary:  "Returns the slot ranges and the nodes that serve them.",
			Handling: command.Handling{Access: command.AccessRead, Traits: command.Setup},
		},
		{
			Name: "shards", Like: "slots", Since: "7.0.0",
			Summary:  "Returns the slots and nodes of each shard.",
			Handling: command.Handling{Access: command.AccessRead},
		},
		{
			Name: "nodes", Like: "slots",
			Summary:  "Describes the nodes of the cluster, one per line.",
			Handling: command.Handling{Access: command.AccessRead, Traits: command.TextReply | command.Setup},
		},
		{
			Name: "myid", Complexity: "O(1)",
			Summary:  "Returns the node's ID.",
			Handling: command.Handling{Scope: command.ScopeNode, Access: command.AccessRead},
		},
		{
			Name: "myshardid", Flags: command.FlagNoScript, Since: "7.2.0", Complexity: "O(1)",
			Tips:     tipsNondeterministic,
			Summary:  "Returns the node's shard ID, which is the same as its node ID.",
			Handling: command.Handling{Scope: command.ScopeNode, Access: command.AccessRead},
		},
		{
			Name: "links", Like: "slots", Since: "7.0.0",
			Summary:  "Lists the nodes to which this node is connected.",
			Handling: command.Handling{Scope: command.ScopeNode, Access: command.AccessRead},
		},
		{
			Name: "replicas", Flags: forAdmins, Since: "5.0.0",
			Complexity: "O(N), where N is the number of nodes", Tips: tipsNondeterministic,
			Syntax:   "node-id:string",
			Summary:  "Describes the nodes that replicate the partitions led by the given node.",
			Handling: command.Handling{Access: command.AccessInspect},
		},
		{
			Name: "slaves", Like: "replicas", Since: "3.0.0",
			Summary:  "An older name for CLUSTER REPLICAS.",
			Handling: command.Handling{Access: command.AccessInspect},
		},
		{
			Name: "countkeysinslot", Flags: command.FlagNoScript,
			Complexity: "O(N), where N is the number of keys in the partition",
			Syntax:     "slot:integer",
			Summary:    "Returns the number of keys in a slot on this node.",
			Handling: command.Handling{
				Role: command.RoleRejected, Access: command.AccessRead,
				Tag: command.TagCountKeysInSlot,
			},
		},
		{
			Name: "getkeysinslot", Flags: command.FlagNoScript,
			Complexity: "O(N), where N is the number of keys in the partition",
			Syntax:     "slot:integer count", Tips: tipsNondeterministic,
			Summary: "Returns the names of keys in a slot on this node.",
			Handling: command.Handling{
				Role: command.RoleRejected, Access: command.AccessRead,
				Tag: command.TagGetKeysInSlot,
			},
		},
		{
			Name: "slot-stats", Flags: command.FlagNoScript, Since: "8.2.0",
			Complexity: "O(N), where N is the number of keys in the partitions that contain the slots",
			Syntax: "filter:(orderby:(ORDERBY metric [LIMIT limit:integer] order:[ASC | DESC]) | " +
				"slotsrange:(SLOTSRANGE start-slot:integer end-slot:integer))",
			Summary: "Returns the number of keys (key-count) in each slot that this node leads.",
			Tips:    "nondeterministic_output request_policy:all_shards",
			Handling: command.Handling{
				Scope: command.ScopeNode, Role: command.RoleRejected, Access: command.AccessRead,
				Traits: command.NeedsNode, Tag: command.TagSlotStats,
			},
		},
		command.HelpSubcommand("5.0.0"),
	}
}
