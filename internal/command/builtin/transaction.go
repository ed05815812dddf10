package builtin

import "github.com/prakashpandey/vegadb/internal/command"

// transactionCommands returns MULTI, EXEC and the other commands that control a transaction. The
// definitions are only metadata; the commands are implemented elsewhere, and recognized by their
// Tag.
//
// RoleControl means that a command is executed immediately after MULTI instead of being queued,
// whereas UNWATCH is queued like any other command. EndsTransaction marks the commands that release
// the queue. Access classifies a command for the audit log and read-only consoles: AccessRead
// changes nothing outside the connection, and AccessRun runs other commands, each of which is
// checked separately.
func transactionCommands() []*command.Spec {
	const flags = notInScripts | command.FlagFast | command.FlagAllowBusy
	specs := []*command.Spec{
		{
			Name: "multi", Flags: flags, Since: "1.2.0",
			Summary: "Begins a transaction. Subsequent commands are queued, and executed atomically by EXEC.",
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleControl,
				Access: command.AccessRead, Tag: command.TagMulti,
			},
		},
		{
			Name: "exec", Flags: notInScripts | command.FlagSkipSlowlog,
			Since: "1.2.0", Complexity: "Depends on the commands in the transaction",
			Summary: "Executes all queued commands, or none of them if a watched key has changed.",
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleControl,
				Access: command.AccessRun, Traits: command.EndsTransaction, Tag: command.TagExec,
			},
		},
		{
			Name: "discard", Flags: flags,
			Since: "2.0.0", Complexity: "O(N), where N is the number of queued commands",
			Summary: "Discards the transaction without executing it.",
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleControl,
				Access: command.AccessRead, Traits: command.EndsTransaction,
				Tag: command.TagDiscard,
			},
		},
		{
			// WATCH looks at its keys, so it is not served while data is loading. A LastKey of -1
			// means that every argument is a key.
			Name: "watch", Flags: flags &^ command.FlagLoading,
			LastKey: -1, KeyFlags: "RO",
			Since: "2.2.0", Complexity: "O(N), where N is the number of keys", Syntax: "key...",
			Summary: "Watches keys, so that the next EXEC aborts if any of them has changed.",
			Handling: command.Handling{
				Role: command.RoleControl, Access: command.AccessRead, Tag: command.TagWatch,
			},
		},
		{
			Name: "unwatch", Flags: flags, Since: "2.2.0",
			Summary: "Stops watching all keys.",
			Handling: command.Handling{
				Tag: command.TagUnwatch, Scope: command.ScopeConnection,
				Role: command.RoleAnywhere, Access: command.AccessRead,
			},
		},
	}
	return command.InGroup("transactions", specs)
}
