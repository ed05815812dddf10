package catalog

import "github.com/prakashpandey/vegadb/internal/command"

// sentinelCommands let clients for Redis Sentinel find the server.
func sentinelCommands() []*command.Spec {
	const perNode = "O(N), N being the number of nodes"
	ofMaster := func(name, since, complexity, summary string) *command.Spec {
		return &command.Spec{
			Name:       name,
			Since:      since,
			Complexity: complexity,
			Syntax:     "master-name",
			Summary:    summary,
		}
	}
	return []*command.Spec{{
		Name: "sentinel", Group: "sentinel", Since: "2.8.4", SubFlags: notInScripts,
		Summary: "Commands of Redis Sentinel, for clients that ask it for the server's address.",
		Subs: []*command.Spec{
			ofMaster("get-master-addr-by-name", "2.8.4", "O(1)", "Returns the address of a node for clients."),
			{
				Name: "masters", Complexity: perNode,
				Summary: "Describes the server under each of its names, see the setting sentinel-names.",
			},
			ofMaster("master", "2.8.4", perNode, "Describes the server under one name."),
			ofMaster("replicas", "5.0.0", "O(1)",
				"Returns an empty list: clients use the master's address for reads, too."),
			ofMaster("slaves", "2.8.0", "O(1)", "Returns an empty list, like SENTINEL REPLICAS."),
			ofMaster("sentinels", "2.8.4", perNode, "Lists the other nodes, which answer the same commands."),
			ofMaster("ckquorum", "2.8.4", perNode, "Returns whether a majority of the nodes is up."),
			{
				Name: "failover", Flags: command.FlagAdmin, Complexity: perNode,
				Syntax:  "master-name",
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
