package catalog

import "github.com/prakashpandey/vegadb/internal/command"

// beforeLogin are the flags of commands that are allowed before authentication and while loading.
const beforeLogin = notInScripts | command.FlagFast | command.FlagNoAuth | command.FlagAllowBusy

func connectionCommands() []*command.Spec {
	specs := []*command.Spec{
		{
			Name: "ping", Arity: -1, Flags: command.FlagFast,
			Since: "1.0.0", Syntax: "[message]",
			Summary: "Returns PONG, or the given message.",
			Tips:    tipsAllShardsSucceed,
		},
		{
			Name: "echo", Flags: immediate,
			Since: "1.0.0", Syntax: "message",
			Summary: "Returns the given message.",
		},
		{
			Name: "auth", Flags: beforeLogin,
			Since: "1.0.0", Complexity: "O(1); checking a password is slow on purpose", Syntax: "[username] password",
			Summary: "Authenticates the connection.",
		},
		{
			Name: "hello", Flags: beforeLogin,
			Since:   "6.0.0",
			Syntax:  "arguments:[protover:integer [AUTH username password] [SETNAME clientname]]",
			Summary: "Chooses the protocol version, authenticates, and describes the server.",
		},
		{
			Name: "select", Flags: immediate,
			Since: "1.0.0", Syntax: "index:integer",
			Summary: "Selects the database of the next commands, 0 to 15; the Redis Cluster port has only 0.",
		},
		{
			Name: "quit", Arity: -1, Flags: beforeLogin,
			Since:   "1.0.0",
			Summary: "Closes the connection.",
		},
		{
			Name: "reset", Flags: beforeLogin,
			Since:   "6.2.0",
			Summary: "Resets the connection to the state of a new one.",
		},
		{
			Name: "client", Since: "2.4.0", SubFlags: notInScripts,
			Summary: "Commands about connections.",
			Subs:    clientSubcommands(),
		},
		{
			Name: "command", Group: "server", Arity: -1, Flags: command.AlwaysServed, SubFlags: command.AlwaysServed,
			Categories: "connection", Since: "2.8.13", Complexity: "O(N), N being the number of commands",
			Summary: "Describes all commands.",
			Tips:    tipsAnyOrder,
			Subs:    commandSubcommands(),
		},
	}
	return command.InGroup("connection", specs)
}

// clientFilters returns the syntax of the conditions of CLIENT LIST and CLIENT KILL.
func clientFilters() (syntax string) {
	for _, not := range []string{"", "NOT-"} {
		for _, filter := range []string{
			"TYPE client-type:(NORMAL | MASTER | PRIMARY | SLAVE | REPLICA | PUBSUB)", "ID client-id:integer...",
			"USER username", "ADDR ip-and-port", "LADDR ip-and-port", "IP ip", "NAME name", "LIB-NAME libname",
			"LIB-VER libver", "DB index:integer", "FLAGS letters", "CAPA letters",
		} {
			syntax += "[" + not + filter + "] "
		}
	}
	return syntax + "[SKIPME skipme:(YES | NO)] [MAXAGE seconds:integer] [IDLE seconds:integer]"
}

func clientSubcommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "id", Since: "5.0.0", Complexity: "O(1)",
			Summary: "Returns the connection's number.",
		},
		{
			Name: "info", Since: "6.2.0", Complexity: "O(1)",
			Summary: "Describes the connection.",
			Tips:    tipsAnyOutput,
		},
		{
			Name: "list", Flags: command.FlagAdmin,
			Complexity: "O(N), N being the number of connections",
			Syntax:     clientFilters(),
			Summary:    "Describes all connections, or those that meet all conditions.",
			Tips:       tipsAnyOutput,
		},
		{
			Name: "getname", Since: "2.6.9", Complexity: "O(1)",
			Summary: "Returns the connection's name.",
		},
		{
			Name: "setname", Since: "2.6.9", Complexity: "O(1)", Syntax: "connection-name",
			Tips:    tipsAllNodesSucceed,
			Summary: "Sets the connection's name.",
		},
		{
			Name: "setinfo", Since: "7.2.0", Complexity: "O(1)",
			Tips:    tipsAllNodesSucceed,
			Syntax:  "attr:(LIB-NAME libname | LIB-VER libver)",
			Summary: "Sets the name or version of the client library.",
		},
		{
			Name: "tracking", Since: "6.0.0", Complexity: "O(1)",
			Syntax: "status:(ON | OFF) [REDIRECT client-id:integer] [PREFIX prefix]... " +
				"[BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
			Summary: "Tells the client which of the keys that it has read have changed, so that it can cache them.",
		},
		{
			Name: "caching", Since: "6.0.0", Complexity: "O(1)", Syntax: "mode:(YES | NO)",
			Summary: "Says whether the client will cache the keys of the next command.",
		},
		{
			Name: "trackinginfo", Since: "6.2.0", Complexity: "O(1)",
			Summary: "Returns the connection's settings of CLIENT TRACKING.",
		},
		{
			Name: "getredir", Since: "6.0.0", Complexity: "O(1)",
			Summary: "Returns the number of the connection that gets the messages of CLIENT TRACKING.",
		},
		{
			Name: "unblock", Flags: command.FlagAdmin,
			Since: "5.0.0", Complexity: "O(N), N being the number of connections",
			Syntax:  "client-id:integer [unblock-type:(TIMEOUT | ERROR)]",
			Summary: "Ends the waiting of a client in a command such as BLPOP.",
		},
		{
			Name: "kill", Flags: command.FlagAdmin,
			Complexity: "O(N), N being the number of connections",
			Syntax:     "filter:(ip-and-port | conditions:(" + clientFilters() + "))",
			Summary:    "Closes the connection from an address, or those that meet all conditions.",
		},
		{
			Name: "reply", Since: "3.2.0",
			Complexity: "O(1)", Syntax: "action:(ON | OFF | SKIP)",
			Summary: "Says whether the client wants replies. Messages of its channels are always sent.",
		},
		{
			Name: "pause", Flags: command.FlagAdmin, Since: "3.0.0",
			Complexity: "O(1)", Syntax: "timeout:integer mode:[WRITE | ALL]",
			Summary: "Lets the commands of all RESP clients of this node wait, or only writes.",
		},
		{
			Name: "unpause", Flags: command.FlagAdmin,
			Since: "6.2.0", Complexity: "O(N), N being the number of connections",
			Summary: "Ends CLIENT PAUSE.",
		},
		{
			Name: "no-evict", Flags: command.FlagAdmin,
			Since: "7.0.0", Complexity: "O(1)", Syntax: "enabled:(ON | OFF)",
			Summary: "Has no effect: no client is disconnected to free memory.",
		},
		{
			Name: "no-touch", Since: "7.2.0", Complexity: "O(1)", Syntax: "enabled:(ON | OFF)",
			Summary: "Has no effect.",
		},
		{
			Name: "capa", Flags: command.FlagAllowBusy, Since: "8.0.0", Complexity: "O(1)",
			Syntax:  "capability...",
			Summary: "Declares capabilities of the client, which CLIENT LIST shows.",
		},
		{
			Name: "import-source", Since: "8.1.0", Complexity: "O(1)",
			Syntax:  "enabled:(ON | OFF)",
			Summary: "Refuses ON, as Valkey does outside its import mode.",
		},
		command.HelpSubcommand("5.0.0"),
	}
}

func commandSubcommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "count", Complexity: "O(1)",
			Summary: "Returns the number of commands.",
		},
		{
			Name: "docs", Since: "7.0.0", Complexity: "O(N), N being the number of commands",
			Syntax:  "[command-name...]",
			Summary: "Returns the summary and the arguments of commands.",
			Tips:    tipsAnyOrder,
		},
		{
			Name:       "getkeys",
			Complexity: "O(N), N being the number of arguments",
			Syntax:     "command [arg...]",
			Summary:    "Returns the keys in a request.",
		},
		{
			Name: "getkeysandflags", Like: "getkeys", Since: "7.0.0",
			Summary: "Returns the keys in a request, and how the command uses them.",
		},
		{
			Name: "info", Complexity: "O(N), N being the number of commands",
			Syntax:  "[command-name...]",
			Summary: "Returns the arity, the flags and the keys of commands.",
			Tips:    tipsAnyOrder,
		},
		{
			Name: "list", Since: "7.0.0", Complexity: "O(N), N being the number of commands",
			Syntax:  "filterby:[FILTERBY (MODULE module-name | ACLCAT category | PATTERN pattern)]",
			Summary: "Lists the names of commands.",
			Tips:    tipsAnyOrder,
		},
		command.HelpSubcommand("5.0.0"),
	}
}
