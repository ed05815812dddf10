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
			Scope: command.ScopeConnection, Role: command.RoleAnywhere, Access: command.AccessRead,
			Traits: command.WhileSubscribed, Tag: command.TagPing,
			Summary: "Returns PONG, or the given message.",
			Tips:    tipsAllShardsSucceed,
		},
		{
			Name: "echo", Flags: immediate,
			Since: "1.0.0", Syntax: "message",
			Scope: command.ScopeConnection, Role: command.RoleAnywhere, Access: command.AccessRead,
			Summary: "Returns the given message.",
		},
		{
			Name: "auth", Tag: command.TagAuth, Flags: beforeLogin,
			Since: "1.0.0", Complexity: "O(1), but password verification is deliberately slow",
			Syntax: "[username] password",
			Scope:  command.ScopeConnection, Role: command.RoleRejected, Access: command.AccessRead,
			Summary: "Authenticates the connection.",
		},
		{
			Name: "hello", Tag: command.TagHello, Flags: beforeLogin,
			Since:  "6.0.0",
			Syntax: "arguments:[protover:integer [AUTH username password] [SETNAME clientname]]",
			Scope:  command.ScopeConnection, Role: command.RoleRejected, Access: command.AccessRead,
			Summary: "Selects the protocol version, optionally authenticates, and returns information " +
				"about the server.",
		},
		{
			Name: "select", Flags: immediate,
			Since: "1.0.0", Syntax: "index:integer",
			Scope: command.ScopeConnection, Role: command.RoleAnywhere, Access: command.AccessRead,
			Tag: command.TagSelect, FindDatabases: command.ArgsFrom(1),
			Summary: "Selects the database for subsequent commands. The Redis Cluster port " +
				"supports only database 0.",
		},
		{
			Name: "quit", Arity: -1, Flags: beforeLogin,
			Since: "1.0.0",
			Scope: command.ScopeConnection, Role: command.RoleControl, Access: command.AccessRead,
			Traits:  command.WhileSubscribed | command.EndsTransaction,
			Summary: "Closes the connection.",
		},
		{
			Name: "reset", Tag: command.TagReset, Flags: beforeLogin,
			Since: "6.2.0",
			Scope: command.ScopeConnection, Role: command.RoleControl, Access: command.AccessRead,
			Traits:  command.WhileSubscribed | command.EndsTransaction,
			Summary: "Resets the connection to its initial state.",
		},
		{
			Name: "client", Since: "2.4.0", SubFlags: notInScripts,
			Scope: command.ScopeConnection, Role: command.RoleFrontEnd, Traits: command.NeverPaused,
			Summary: "Commands for inspecting and managing client connections.",
			Subs:    clientSubcommands(),
		},
		{
			Name: "command", Group: "server", Arity: -1, Flags: command.AlwaysServed, SubFlags: command.AlwaysServed,
			Categories: "connection", Since: "2.8.13", Complexity: "O(N), where N is the number of commands",
			Scope: command.ScopeConnection, Role: command.RoleFrontEnd, Tag: command.TagCommand,
			Summary: "Describes all commands.",
			Tips:    tipsUnordered,
			Subs:    commandSubcommands(),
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
			Access:  command.AccessRead,
			Summary: "Returns the connection's ID.",
		},
		{
			Name: "info", Since: "6.2.0", Complexity: "O(1)",
			Access: command.AccessRead, Traits: command.TextReply,
			Summary: "Describes the connection.",
			Tips:    tipsNondeterministic,
		},
		{
			Name: "list", Flags: command.FlagAdmin,
			Complexity: "O(N), where N is the number of connections",
			Syntax:     clientFilters(),
			Scope:      command.ScopeCluster, Access: command.AccessInspect, Traits: command.TextReply,
			Summary: "Describes all connections, or those that match all of the given filters.",
			Tips:    tipsNondeterministic,
		},
		{
			Name: "getname", Since: "2.6.9", Complexity: "O(1)",
			Access:  command.AccessRead,
			Summary: "Returns the connection's name.",
		},
		{
			Name: "setname", Since: "2.6.9", Complexity: "O(1)", Syntax: "connection-name",
			Tips:    tipsAllNodesSucceed,
			Access:  command.AccessRead,
			Summary: "Sets the connection's name.",
		},
		{
			Name: "setinfo", Since: "7.2.0", Complexity: "O(1)",
			Tips:    tipsAllNodesSucceed,
			Syntax:  "attr:(LIB-NAME libname | LIB-VER libver)",
			Access:  command.AccessRead,
			Summary: "Sets the name or version of the client library.",
		},
		{
			Name: "tracking", Since: "6.0.0", Complexity: "O(1)",
			Syntax: "status:(ON | OFF) [REDIRECT client-id:integer] [PREFIX prefix]... " +
				"[BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
			Role: command.RoleRejected, Access: command.AccessRead,
			Summary: "Enables or disables invalidation messages for client-side caching, which are sent " +
				"when a key that the client has read changes.",
		},
		{
			Name: "caching", Since: "6.0.0", Complexity: "O(1)", Syntax: "mode:(YES | NO)",
			Role: command.RoleRejected, Access: command.AccessRead, Tag: command.TagClientCaching,
			Summary: "Specifies whether the client will cache the keys that its next command reads.",
		},
		{
			Name: "trackinginfo", Since: "6.2.0", Complexity: "O(1)",
			Access:  command.AccessRead,
			Summary: "Returns the connection's CLIENT TRACKING settings.",
		},
		{
			Name: "getredir", Since: "6.0.0", Complexity: "O(1)",
			Access:  command.AccessRead,
			Summary: "Returns the ID of the connection that receives this connection's invalidation messages.",
		},
		{
			Name: "unblock", Flags: command.FlagAdmin,
			Since: "5.0.0", Complexity: "O(N), where N is the number of connections",
			Syntax:  "client-id:integer [unblock-type:(TIMEOUT | ERROR)]",
			Scope:   command.ScopeCluster,
			Summary: "Unblocks a client that is waiting in a blocking command such as BLPOP.",
		},
		{
			Name: "kill", Flags: command.FlagAdmin,
			Complexity: "O(N), where N is the number of connections",
			Syntax:     "filter:(ip-and-port | conditions:(" + clientFilters() + "))",
			Scope:      command.ScopeCluster,
			Summary: "Closes the connection from the given address, or the connections that match all " +
				"of the given filters.",
		},
		{
			Name: "reply", Since: "3.2.0",
			Complexity: "O(1)", Syntax: "action:(ON | OFF | SKIP)",
			Role: command.RoleRejected, Access: command.AccessRead, Tag: command.TagClientReply,
			Summary: "Turns replies to this client on or off. Messages from subscribed channels are " +
				"always delivered.",
		},
		{
			Name: "pause", Flags: command.FlagAdmin, Since: "3.0.0",
			Complexity: "O(1)", Syntax: "timeout:integer mode:[WRITE | ALL]",
			Scope:   command.ScopeCluster,
			Summary: "Suspends all client commands, or only writes, on both protocols.",
		},
		{
			Name: "unpause", Flags: command.FlagAdmin,
			Since: "6.2.0", Complexity: "O(N), where N is the number of connections",
			Scope:   command.ScopeCluster,
			Summary: "Resumes the clients that were paused by CLIENT PAUSE.",
		},
		{
			Name: "no-evict", Flags: command.FlagAdmin,
			Since: "7.0.0", Complexity: "O(1)", Syntax: "enabled:(ON | OFF)",
			Access: command.AccessInspect, Traits: command.Setup,
			Summary: "Has no effect. When memory is short, any client that has stopped reading can be disconnected.",
		},
		{
			Name: "no-touch", Since: "7.2.0", Complexity: "O(1)", Syntax: "enabled:(ON | OFF)",
			Access:  command.AccessRead,
			Summary: "Prevents this connection's reads, except TOUCH, from resetting the idle time of keys.",
		},
		{
			Name: "capa", Flags: command.FlagAllowBusy, Since: "8.0.0", Complexity: "O(1)",
			Syntax:  "capability...",
			Access:  command.AccessRead,
			Summary: "Declares the client's capabilities, which are shown by CLIENT LIST.",
		},
		{
			Name: "import-source", Since: "8.1.0", Complexity: "O(1)",
			Syntax:  "enabled:(ON | OFF)",
			Access:  command.AccessRead,
			Summary: "Returns an error for ON, as Valkey does when it is not in import mode.",
		},
		command.HelpSubcommand("5.0.0"),
	}
}

func commandSubcommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "count", Complexity: "O(1)",
			Access:  command.AccessRead,
			Summary: "Returns the number of commands.",
		},
		{
			Name: "docs", Since: "7.0.0", Complexity: "O(N), where N is the number of commands",
			Syntax:  "[command-name...]",
			Access:  command.AccessRead,
			Summary: "Returns the summary and arguments of each given command.",
			Tips:    tipsUnordered,
		},
		{
			Name:       "getkeys",
			Complexity: "O(N), where N is the number of arguments",
			Syntax:     "command [arg...]",
			Access:     command.AccessRead,
			Summary:    "Returns the keys that the given command would access.",
		},
		{
			Name: "getkeysandflags", Like: "getkeys", Since: "7.0.0",
			Access:  command.AccessRead,
			Summary: "Returns the keys that the given command would access, with flags that describe each access.",
		},
		{
			Name: "info", Complexity: "O(N), where N is the number of commands",
			Syntax:  "[command-name...]",
			Access:  command.AccessRead,
			Summary: "Returns the arity, flags and key positions of each given command.",
			Tips:    tipsUnordered,
		},
		{
			Name: "list", Since: "7.0.0", Complexity: "O(N), where N is the number of commands",
			Syntax:  "filterby:[FILTERBY (MODULE module-name | ACLCAT category | PATTERN pattern)]",
			Access:  command.AccessRead,
			Summary: "Lists the names of commands.",
			Tips:    tipsUnordered,
		},
		command.HelpSubcommand("5.0.0"),
	}
}
