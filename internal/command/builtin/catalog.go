package builtin

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
)

// These are combinations of flags that many commands share. forAdmins is for administrative
// commands, which scripts may not call. The other two are for commands that are served even while
// data is loading or stale: notInScripts if scripts may not call them, and immediate if they are
// fast.
const (
	forAdmins    = command.FlagAdmin | command.FlagNoScript
	notInScripts = command.AlwaysServed | command.FlagNoScript
	immediate    = command.AlwaysServed | command.FlagFast
)

// Commands returns the family of all commands that do not belong to a data type.
func Commands() command.Family {
	return command.Family{
		Groups: []command.Group{
			{Name: "search", Title: "Search", Category: "search"},
			{Name: "transactions", Title: "Transactions", Category: "transaction"},
			{Name: "pubsub", Title: "Publish and subscribe", Category: "pubsub"},
			{Name: "scripting", Title: "Scripts", Category: "scripting"},
			{Name: "connection", Title: "Connection", Category: "connection"},
			{Name: "server", Title: "Server"},
			{Name: "cluster", Title: "Cluster"},
			{Name: "sentinel", Title: "Sentinel"},
			{Name: "vegadb", Title: "VegaDB's own"},
		},
		Commands: slices.Concat(
			connectionCommands(), serverCommands(), monitoringCommands(), memoryCommands(), aclCommands(),
			scriptCommands(), clusterCommands(), pubsubCommands(), transactionCommands(),
			sentinelCommands(), vegaCommands(), searchCommands(),
		),
	}
}
