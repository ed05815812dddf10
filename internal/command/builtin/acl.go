package builtin

import "github.com/prakashpandey/vegadb/internal/command"

// aclCommands returns the definition of the ACL command, whose subcommands inspect and manage users
// and their permissions. The definitions are only metadata; the server implements the subcommands.
// Besides the documentation that COMMAND DOCS reports, they use these fields:
//   - Scope is what the subcommand applies to: the connection, one node or the whole cluster.
//   - Role is how it is handled after MULTI. RoleFrontEnd runs it after the rest of the
//     transaction, and RoleRejected does not allow it in a transaction.
//   - Access classifies it for the audit log and read-only consoles. AccessRead is harmless,
//     AccessInspect reveals administrative information, and the default is AccessAdmin.
//   - Like names an earlier subcommand from which unset fields, except Access and Tag, are copied.
//
// Subcommands inherit Scope and Role from ACL unless they set their own.
func aclCommands() []*command.Spec {
	const admin = command.FlagAdmin
	const perUser = "O(N), where N is the number of users"
	return []*command.Spec{{
		Name: "acl", Group: "server", Since: "6.0.0", SubFlags: notInScripts,
		Summary:  "Commands for managing users and their permissions.",
		Handling: command.Handling{Scope: command.ScopeCluster, Role: command.RoleFrontEnd},
		Subs: []*command.Spec{
			{
				Name:       "whoami",
				Complexity: "O(1)",
				Summary:    "Returns the name of the connection's user.",
				Handling:   command.Handling{Scope: command.ScopeConnection, Access: command.AccessRead},
			},
			{
				Name: "users", Flags: admin,
				Complexity: perUser,
				Summary:    "Lists the names of all users.",
				Handling:   command.Handling{Access: command.AccessInspect},
			},
			{
				Name: "list", Like: "users",
				Summary:  "Lists all users with their ACL rules.",
				Handling: command.Handling{Access: command.AccessInspect},
			},
			{
				Name: "getuser", Flags: admin, Complexity: "O(1)",
				Syntax:   "username",
				Summary:  "Returns the ACL rules of a user.",
				Handling: command.Handling{Access: command.AccessInspect},
			},
			{
				Name:       "cat",
				Complexity: "O(N), where N is the number of commands", Syntax: "[category]",
				Summary:  "Lists the command categories, or the commands in the given category.",
				Handling: command.Handling{Scope: command.ScopeConnection, Access: command.AccessRead},
			},
			{
				Name: "dryrun", Flags: admin, Since: "7.0.0",
				Complexity: "O(1)", Syntax: "username command [arg...]",
				Summary:  "Checks whether a user is allowed to run a command, without running it.",
				Handling: command.Handling{Access: command.AccessInspect},
			},
			{
				Name: "log", Flags: admin,
				Complexity: "O(N), where N is the number of entries", Syntax: "operation:[count:integer | RESET]",
				Summary:  "Returns recent failed logins and denied commands.",
				Handling: command.Handling{Scope: command.ScopeNode},
			},
			{
				Name:       "genpass",
				Complexity: "O(1)", Syntax: "[bits:integer]",
				Summary:  "Returns a random password.",
				Handling: command.Handling{Scope: command.ScopeConnection, Access: command.AccessRead},
			},
			{
				// NeedsNode means that a router, which forwards requests but stores no data,
				// rejects the subcommand.
				Name: "load", Like: "users",
				Summary:  "Replaces all users with those defined in the users file.",
				Handling: command.Handling{Role: command.RoleRejected, Traits: command.NeedsNode},
			},
			{
				Name: "setuser", Flags: admin,
				Complexity: "O(1)", Syntax: "username [rule...]",
				Tips:    tipsAllNodesSucceed,
				Summary: "Creates or modifies a user on all nodes of the cluster.",
				Handling: command.Handling{
					Role: command.RoleRejected, Traits: command.NeedsNode,
					Tag: command.TagACLSetUser,
				},
			},
			{
				Name: "save", Flags: admin, Complexity: "O(1)",
				Tips: tipsAllNodesSucceed,
				Summary: "Writes all users to the users file. Changes to users are persisted even " +
					"without this command.",
				Handling: command.Handling{
					Scope: command.ScopeNode, Role: command.RoleRejected,
					Traits: command.NeedsNode,
				},
			},
			{
				Name: "deluser", Like: "setuser", Syntax: "username...",
				Summary:  "Removes users from all nodes of the cluster.",
				Handling: command.Handling{Tag: command.TagACLDelUser},
			},
			command.HelpSubcommand("6.0.0"),
		},
	}}
}
