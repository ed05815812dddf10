package catalog

import "github.com/prakashpandey/vegadb/internal/command"

// sentinelCommands returns the SENTINEL command, which lets Redis Sentinel clients discover the
// server.
func sentinelCommands() []*command.Spec {
	const perNode = "O(N), N being the number of nodes"
	return []*command.Spec{{
		Name: "sentinel", Group: "sentinel", Since: "2.8.4", SubFlags: notInScripts,
		Scope: command.ScopeCluster, Role: command.RoleFrontEnd,
		Summary: "Commands of Redis Sentinel, for clients that ask it for the server's address.",
		Subs: []*command.Spec{
			{
				Name: "get-master-addr-by-name", Complexity: "O(1)", Syntax: "master-name",
				Access:  command.AccessRead,
				Summary: "Returns the address of a node for clients.",
			},
			{
				Name: "masters", Complexity: perNode,
				Access:  command.AccessRead,
				Summary: "Describes the server under each of its names, see the setting sentinel-names.",
			},
			{
				Name: "master", Complexity: perNode, Syntax: "master-name",
				Access:  command.AccessRead,
				Summary: "Describes the server under one name.",
			},
			{
				Name: "replicas", Like: "master", Since: "5.0.0",
				Access:  command.AccessRead,
				Summary: "Lists all nodes but the master.",
			},
			{
				Name: "slaves", Like: "replicas", Since: "2.8.0",
				Access:  command.AccessRead,
				Summary: "Lists all nodes but the master, like SENTINEL REPLICAS.",
			},
			{
				Name: "sentinels", Like: "master",
				Access:  command.AccessRead,
				Summary: "Lists the other nodes, which answer the same commands.",
			},
			{
				Name: "ckquorum", Like: "master",
				Access:  command.AccessRead,
				Summary: "Returns whether a majority of the nodes is up.",
			},
			{
				Name: "failover", Like: "master", Flags: command.FlagAdmin,
				Traits:  command.NeedsNode,
				Summary: "Makes another node the master.",
			},
			{
				Name: "myid", Since: "6.2.0", Complexity: "O(1)",
				Scope: command.ScopeNode, Access: command.AccessRead,
				Summary: "Returns the node's id.",
			},
			command.HelpSubcommand("6.2.0"),
		},
	}}
}
