package catalog

import "github.com/prakashpandey/vegadb/internal/command"

// sentinelCommands let clients for Redis Sentinel find the server.
func sentinelCommands() []*command.Spec {
	const perNode = "O(N), N being the number of nodes"
	return []*command.Spec{{
		Name: "sentinel", Group: "sentinel", Since: "2.8.4", SubFlags: notInScripts,
		Summary: "Commands of Redis Sentinel, for clients that ask it for the server's address.",
		Subs: []*command.Spec{
			{
				Name: "get-master-addr-by-name", Complexity: "O(1)", Syntax: "master-name",
				Summary: "Returns the address of a node for clients.",
			},
			{
				Name: "masters", Complexity: perNode,
				Summary: "Describes the server under each of its names, see the setting sentinel-names.",
			},
			{
				Name: "master", Complexity: perNode, Syntax: "master-name",
				Summary: "Describes the server under one name.",
			},
			{
				Name: "replicas", Like: "get-master-addr-by-name", Since: "5.0.0",
				Summary: "Returns an empty list: clients use the master's address for reads, too.",
			},
			{
				Name: "slaves", Like: "replicas", Since: "2.8.0",
				Summary: "Returns an empty list, like SENTINEL REPLICAS.",
			},
			{Name: "sentinels", Like: "master", Summary: "Lists the other nodes, which answer the same commands."},
			{Name: "ckquorum", Like: "master", Summary: "Returns whether a majority of the nodes is up."},
			{
				Name: "failover", Like: "master", Flags: command.FlagAdmin,
				Summary: "Transfers the leadership of the first partition, so that clients get another address.",
			},
			{
				Name: "myid", Since: "6.2.0", Complexity: "O(1)",
				Summary: "Returns the node's id.",
			},
			command.HelpSubcommand("6.2.0"),
		},
	}}
}
