package builtin

import "github.com/prakashpandey/vegadb/internal/command"

// sentinelCommands returns the SENTINEL command, which lets Redis Sentinel clients discover the
// server. There are no separate Sentinel processes: each node replies to these subcommands itself,
// and presents one node as the master and the others as its replicas.
//
// The definitions are only metadata; the subcommands are implemented elsewhere. Scope is whether a
// reply describes one node or the whole cluster, and RoleFrontEnd means that, after MULTI, the
// command runs after the rest of the transaction. Access classifies a subcommand for the audit log
// and read-only consoles. Like copies the other unset fields from an earlier subcommand. NeedsNode
// means that a router, which stores no data, rejects the subcommand.
func sentinelCommands() []*command.Spec {
	const perNode = "O(N), where N is the number of nodes"
	return []*command.Spec{{
		Name: "sentinel", Group: "sentinel", Since: "2.8.4", SubFlags: notInScripts,
		Summary:  "Redis Sentinel commands, for clients that use Sentinel to discover the server's address.",
		Handling: command.Handling{Scope: command.ScopeCluster, Role: command.RoleFrontEnd},
		Subs: []*command.Spec{
			{
				Name: "get-master-addr-by-name", Complexity: "O(1)", Syntax: "master-name",
				Summary:  "Returns the address of the node that clients should connect to.",
				Handling: command.Handling{Access: command.AccessRead},
			},
			{
				Name: "masters", Complexity: perNode,
				Summary:  "Describes the master for each name in the sentinel-names setting.",
				Handling: command.Handling{Access: command.AccessRead},
			},
			{
				Name: "master", Complexity: perNode, Syntax: "master-name",
				Summary:  "Describes the master with the given name.",
				Handling: command.Handling{Access: command.AccessRead},
			},
			{
				Name: "replicas", Like: "master", Since: "5.0.0",
				Summary:  "Lists all nodes except the master.",
				Handling: command.Handling{Access: command.AccessRead},
			},
			{
				Name: "slaves", Like: "replicas", Since: "2.8.0",
				Summary:  "An older name for SENTINEL REPLICAS.",
				Handling: command.Handling{Access: command.AccessRead},
			},
			{
				Name: "sentinels", Like: "master",
				Summary:  "Lists the other nodes, which also support the SENTINEL commands.",
				Handling: command.Handling{Access: command.AccessRead},
			},
			{
				Name: "ckquorum", Like: "master",
				Summary:  "Reports whether a majority of the nodes are up.",
				Handling: command.Handling{Access: command.AccessRead},
			},
			{
				Name: "failover", Like: "master", Flags: command.FlagAdmin,
				Summary:  "Makes another node the master.",
				Handling: command.Handling{Traits: command.NeedsNode},
			},
			{
				Name: "myid", Since: "6.2.0", Complexity: "O(1)",
				Summary:  "Returns the node's ID.",
				Handling: command.Handling{Scope: command.ScopeNode, Access: command.AccessRead},
			},
			command.HelpSubcommand("6.2.0"),
		},
	}}
}
