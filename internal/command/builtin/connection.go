package builtin

import "github.com/prakashpandey/vegadb/internal/command"

// beforeLogin is the set of flags for commands that are allowed before the client has authenticated
// and while the server is loading its data.
const beforeLogin = notInScripts | command.FlagFast | command.FlagNoAuth | command.FlagAllowBusy

// connectionCommands returns the commands that set up, inspect and close connections, along with
// COMMAND. The definitions are only metadata; the commands are implemented elsewhere. Besides the
// documentation that COMMAND DOCS reports, they use these fields:
//   - Scope is what the command applies to: the connection, one node or the whole cluster.
//   - Role is how it is handled after MULTI: executed immediately (RoleControl), queued
//     (RoleAnywhere), run after the rest of the transaction (RoleFrontEnd), or not allowed
//     (RoleRejected).
//   - Access classifies it for the audit log and read-only consoles.
//   - Tag is a constant by which other packages recognize the command.
//   - Like names an earlier command from which unset fields, except Access and Tag, are copied.
func connectionCommands() []*command.Spec {
	specs := []*command.Spec{
		{
			Name: "ping", Arity: -1, Flags: command.FlagFast,
			Since: "1.0.0", Syntax: "[message]",
			Summary: "Returns PONG, or the given message.",
			Tips:    tipsAllShardsSucceed,
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleAnywhere,
				Access: command.AccessRead, Traits: command.WhileSubscribed, Tag: command.TagPing,
			},
		},
		{
			Name: "echo", Flags: immediate,
			Since: "1.0.0", Syntax: "message",
			Summary: "Returns the given message.",
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleAnywhere,
				Access: command.AccessRead,
			},
		},
		{
			Name: "auth", Flags: beforeLogin,
			Since: "1.0.0", Complexity: "O(1), but password verification is deliberately slow",
			Syntax:  "[username] password",
			Summary: "Authenticates the connection.",
			Handling: command.Handling{
				Tag: command.TagAuth, Scope: command.ScopeConnection, Role: command.RoleRejected,
				Access: command.AccessRead,
			},
		},
		{
			Name: "hello", Flags: beforeLogin,
			Since:  "6.0.0",
			Syntax: "arguments:[protover:integer [AUTH username password] [SETNAME clientname]]",
			Summary: "Selects the protocol version, optionally authenticates, and returns information " +
				"about the server.",
			Handling: command.Handling{
				Tag: command.TagHello, Scope: command.ScopeConnection, Role: command.RoleRejected,
				Access: command.AccessRead,
			},
		},
		{
			Name: "select", Flags: immediate,
			Since: "1.0.0", Syntax: "index:integer",
			Summary: "Selects the database for subsequent commands. The Redis Cluster port " +
				"supports only database 0.",
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleAnywhere,
				Access: command.AccessRead, Tag: command.TagSelect,
			},
			Targets: command.Targets{FindDatabases: command.ArgsFrom(1)},
		},
		{
			Name: "quit", Arity: -1, Flags: beforeLogin,
			Since:   "1.0.0",
			Summary: "Closes the connection.",
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleControl,
				Access: command.AccessRead,
				Traits: command.WhileSubscribed | command.EndsTransaction,
			},
		},
		{
			Name: "reset", Flags: beforeLogin,
			Since:   "6.2.0",
			Summary: "Resets the connection to its initial state.",
			Handling: command.Handling{
				Tag: command.TagReset, Scope: command.ScopeConnection, Role: command.RoleControl,
				Access: command.AccessRead,
				Traits: command.WhileSubscribed | command.EndsTransaction,
			},
		},
		{
			Name: "client", Since: "2.4.0", SubFlags: notInScripts,
			Summary: "Commands for inspecting and managing client connections.",
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleFrontEnd,
				Traits: command.NeverPaused,
			},
			Subs: clientSubcommands(),
		},
		{
			Name: "command", Group: "server", Arity: -1, Flags: command.AlwaysServed, SubFlags: command.AlwaysServed,
			Categories: "connection", Since: "2.8.13", Complexity: "O(N), where N is the number of commands",
			Summary: "Describes all commands.",
			Tips:    tipsUnordered,
			Handling: command.Handling{
				Scope: command.ScopeConnection, Role: command.RoleFrontEnd,
				Tag: command.TagCommand,
			},
			Subs: commandSubcommands(),
		},
	}
	return command.InGroup("connection", specs)
}

// clientFilters returns the syntax of the filters that CLIENT LIST and CLIENT KILL accept. Most
// filters also have a negated form, with the prefix "NOT-".
func clientFilters() (syntax string) {
	for _, prefix := range []string{"", "NOT-"} {
		for _, filter := range []string{
			"TYPE client-type:(NORMAL | MASTER | PRIMARY | SLAVE | REPLICA | PUBSUB)", "ID client-id:integer...",
			"USER username", "ADDR ip-and-port", "LADDR ip-and-port", "IP ip", "NAME name", "LIB-NAME libname",
			"LIB-VER libver", "DB index:integer", "FLAGS letters", "CAPA letters",
		} {
			syntax += "[" + prefix + filter + "] "
		}
	}
	return syntax + "[SKIPME skipme:(YES | NO)] [MAXAGE seconds:integer] [IDLE seconds:integer]"
}

// clientSubcommands returns the subcommands of CLIENT, which inherit its Scope and Role by default.
func clientSubcommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "id", Since: "5.0.0", Complexity: "O(1)",
			Summary:  "Returns the connection's ID.",
			Handling: command.Handling{Access: command.AccessRead},
		},
		{
			Name: "info", Since: "6.2.0", Complexity: "O(1)",
			Summary:  "Describes the connection.",
			Tips:     tipsNondeterministic,
			Handling: command.Handling{Access: command.AccessRead, Traits: command.TextReply},
		},
		{
			Name: "list", Flags: command.FlagAdmin,
			Complexity: "O(N), where N is the number of connections",
			Syntax:     clientFilters(),
			Summary:    "Describes all connections, or those that match all of the given filters.",
			Tips:       tipsNondeterministic,
			Handling: command.Handling{
				Scope: command.ScopeCluster, Access: command.AccessInspect,
				Traits: command.TextReply,
			},
		},
		{
			Name: "getname", Since: "2.6.9", Complexity: "O(1)",
			Summary:  "Returns the connection's name.",
			Handling: command.Handling{Access: command.AccessRead},
		},
		{
			Name: "setname", Since: "2.6.9", Complexity: "O(1)", Syntax: "connection-name",
			Tips:     tipsAllNodesSucceed,
			Summary:  "Sets the connection's name.",
			Handling: command.Handling{Access: command.AccessRead},
		},
		{
			Name: "setinfo", Since: "7.2.0", Complexity: "O(1)",
			Tips:     tipsAllNodesSucceed,
			Syntax:   "attr:(LIB-NAME libname | LIB-VER libver)",
			Summary:  "Sets the name or version of the client library.",
			Handling: command.Handling{Access: command.AccessRead},
		},
		{
			Name: "tracking", Since: "6.0.0", Complexity: "O(1)",
			Syntax: "status:(ON | OFF) [REDIRECT client-id:integer] [PREFIX prefix]... " +
				"[BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
			Summary: "Enables or disables invalidation messages for client-side caching, which are sent " +
				"when a key that the client has read changes.",
			Handling: command.Handling{Role: command.RoleRejected, Access: command.AccessRead},
		},
		{
			Name: "caching", Since: "6.0.0", Complexity: "O(1)", Syntax: "mode:(YES | NO)",
			Summary: "Specifies whether the client will cache the keys that its next command reads.",
			Handling: command.Handling{
				Role: command.RoleRejected, Access: command.AccessRead,
				Tag: command.TagClientCaching,
			},
		},
		{
			Name: "trackinginfo", Since: "6.2.0", Complexity: "O(1)",
			Summary:  "Returns the connection's CLIENT TRACKING settings.",
			Handling: command.Handling{Access: command.AccessRead},
		},
		{
			Name: "getredir", Since: "6.0.0", Complexity: "O(1)",
			Summary:  "Returns the ID of the connection that receives this connection's invalidation messages.",
			Handling: command.Handling{Access: command.AccessRead},
		},
		{
			Name: "unblock", Flags: command.FlagAdmin,
			Since: "5.0.0", Complexity: "O(N), where N is the number of connections",
			Syntax:   "client-id:integer [unblock-type:(TIMEOUT | ERROR)]",
			Summary:  "Unblocks a client that is waiting in a blocking command such as BLPOP.",
			Handling: command.Handling{Scope: command.ScopeCluster},
		},
		{
			Name: "kill", Flags: command.FlagAdmin,
			Complexity: "O(N), where N is the number of connections",
			Syntax:     "filter:(ip-and-port | conditions:(" + clientFilters() + "))",
			Summary: "Closes the connection from the given address, or the connections that match all " +
				"of the given filters.",
			Handling: command.Handling{Scope: command.ScopeCluster},
		},
		{
			Name: "reply", Since: "3.2.0",
			Complexity: "O(1)", Syntax: "action:(ON | OFF | SKIP)",
			Summary: "Turns replies to this client on or off. Messages from subscribed channels are " +
				"always delivered.",
			Handling: command.Handling{
				Role: command.RoleRejected, Access: command.AccessRead,
				Tag: command.TagClientReply,
			},
		},
		{
			Name: "pause", Flags: command.FlagAdmin, Since: "3.0.0",
			Complexity: "O(1)", Syntax: "timeout:integer mode:[WRITE | ALL]",
			Summary:  "Suspends all client commands, or only writes, on both protocols.",
			Handling: command.Handling{Scope: command.ScopeCluster},
		},
		{
			Name: "unpause", Flags: command.FlagAdmin,
			Since: "6.2.0", Complexity: "O(N), where N is the number of connections",
			Summary:  "Resumes the clients that were paused by CLIENT PAUSE.",
			Handling: command.Handling{Scope: command.ScopeCluster},
		},
		{
			Name: "no-evict", Flags: command.FlagAdmin,
			Since: "7.0.0", Complexity: "O(1)", Syntax: "enabled:(ON | OFF)",
			Summary:  "Has no effect. When memory is short, any client that has stopped reading can be disconnected.",
			Handling: command.Handling{Access: command.AccessInspect, Traits: command.Setup},
		},
		{
			Name: "no-touch", Since: "7.2.0", Complexity: "O(1)", Syntax: "enabled:(ON | OFF)",
			Summary:  "Prevents this connection's reads, except TOUCH, from resetting the idle time of keys.",
			Handling: command.Handling{Access: command.AccessRead},
		},
		{
			Name: "capa", Flags: command.FlagAllowBusy, Since: "8.0.0", Complexity: "O(1)",
			Syntax:   "capability...",
			Summary:  "Declares the client's capabilities, which are shown by CLIENT LIST.",
			Handling: command.Handling{Access: command.AccessRead},
		},
		{
			Name: "import-source", Since: "8.1.0", Complexity: "O(1)",
			Syntax:   "enabled:(ON | OFF)",
			Summary:  "Returns an error for ON, as Valkey does when it is not in import mode.",
			Handling: command.Handling{Access: command.AccessRead},
		},
		command.HelpSubcommand("5.0.0"),
	}
}

func commandSubcommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "count", Complexity: "O(1)",
			Summary:  "Returns the number of commands.",
			Handling: command.Handling{Access: command.AccessRead},
		},
		{
			Name: "docs", Since: "7.0.0", Complexity: "O(N), where N is the number of commands",
			Syntax:   "[command-name...]",
			Summary:  "Returns the summary and arguments of each given command.",
			Tips:     tipsUnordered,
			Handling: command.Handling{Access: command.AccessRead},
		},
		{
			Name:       "getkeys",
			Complexity: "O(N), where N is the number of arguments",
			Syntax:     "command [arg...]",
			Summary:    "Returns the keys that the given command would access.",
			Handling:   command.Handling{Access: command.AccessRead},
		},
		{
			Name: "getkeysandflags", Like: "getkeys", Since: "7.0.0",
			Summary:  "Returns the keys that the given command would access, with flags that describe each access.",
			Handling: command.Handling{Access: command.AccessRead},
		},
		{
			Name: "info", Complexity: "O(N), where N is the number of commands",
			Syntax:   "[command-name...]",
			Summary:  "Returns the arity, flags and key positions of each given command.",
			Tips:     tipsUnordered,
			Handling: command.Handling{Access: command.AccessRead},
		},
		{
			Name: "list", Since: "7.0.0", Complexity: "O(N), where N is the number of commands",
			Syntax:   "filterby:[FILTERBY (MODULE module-name | ACLCAT category | PATTERN pattern)]",
			Summary:  "Lists the names of commands.",
			Tips:     tipsUnordered,
			Handling: command.Handling{Access: command.AccessRead},
		},
		command.HelpSubcommand("5.0.0"),
	}
}
