package catalog

import "github.com/prakashpandey/vegadb/internal/command"

// transactionCommands returns MULTI, EXEC and the other commands that control a transaction.
func transactionCommands() []*command.Spec {
	const flags = notInScripts | command.FlagFast | command.FlagAllowBusy
	specs := []*command.Spec{
		{
			Name: "multi", Flags: flags, Since: "1.2.0",
			Scope: command.ScopeConnection, Role: command.RoleControl, Access: command.AccessRead,
			Tag:     command.TagMulti,
			Summary: "Begins a transaction: the commands up to EXEC are executed together.",
		},
		{
			Name: "exec", Flags: notInScripts | command.FlagSkipSlowlog,
			Since: "1.2.0", Complexity: "Depends on the commands in the transaction",
			Scope: command.ScopeConnection, Role: command.RoleControl, Access: command.AccessRun,
			Traits: command.EndsTransaction, Tag: command.TagExec,
			Summary: "Executes all commands of the transaction, or none if a watched key has changed.",
		},
		{
			Name: "discard", Flags: flags,
			Since: "2.0.0", Complexity: "O(N), N being the number of commands",
			Scope: command.ScopeConnection, Role: command.RoleControl, Access: command.AccessRead,
			Traits: command.EndsTransaction, Tag: command.TagDiscard,
			Summary: "Ends the transaction without executing it.",
		},
		{
			Name: "watch", Flags: flags &^ command.FlagLoading,
			LastKey: -1, KeyFlags: "RO",
			Since: "2.2.0", Complexity: "O(N), N being the number of keys", Syntax: "key...",
			Role: command.RoleControl, Access: command.AccessRead, Tag: command.TagWatch,
			Summary: "Lets the next EXEC execute nothing if one of the keys has changed by then.",
		},
		{
			Name: "unwatch", Tag: command.TagUnwatch, Flags: flags, Since: "2.2.0",
			Scope: command.ScopeConnection, Role: command.RoleAnywhere, Access: command.AccessRead,
			Summary: "Forgets the watched keys.",
		},
	}
	return command.InGroup("transactions", specs)
}
