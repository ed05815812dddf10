package catalog

import "github.com/prakashpandey/vegadb/internal/command"

// transactionCommands are the commands around a transaction.
func transactionCommands() []*command.Spec {
	const flags = notInScripts | command.FlagFast | command.FlagAllowBusy
	specs := []*command.Spec{
		{
			Name: "multi", Flags: flags, Since: "1.2.0",
			Summary: "Begins a transaction: the commands up to EXEC are executed together.",
		},
		{
			Name: "exec", Flags: notInScripts | command.FlagSkipSlowlog,
			Since: "1.2.0", Complexity: "Depends on the commands in the transaction",
			Summary: "Executes all commands of the transaction, or none if a watched key has changed.",
		},
		{
			Name: "discard", Flags: flags,
			Since: "2.0.0", Complexity: "O(N), N being the number of commands",
			Summary: "Ends the transaction without executing it.",
		},
		{
			Name: "watch", Flags: flags,
			LastKey: -1, KeyFlags: "RO",
			Since: "2.2.0", Complexity: "O(N), N being the number of keys", Syntax: "key...",
			Summary: "Lets the next EXEC execute nothing if one of the keys has changed by then.",
		},
		{
			Name: "unwatch", Flags: flags, Since: "2.2.0",
			Summary: "Forgets the watched keys.",
		},
	}
	return command.InGroup("transactions", specs)
}
