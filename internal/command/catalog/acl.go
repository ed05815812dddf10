package catalog

import "github.com/prakashpandey/vegadb/internal/command"

// aclCommands returns the ACL command, whose subcommands inspect and manage users and their
// permissions.
func aclCommands() []*command.Spec {
	const admin = command.FlagAdmin
	const perUser = "O(N), N being the number of users"
	return []*command.Spec{{
		Name: "acl", Group: "server", Since: "6.0.0", SubFlags: notInScripts,
		Scope: command.ScopeCluster, Role: command.RoleFrontEnd,
		Summary: "Commands about users and their rights.",
		Subs: []*command.Spec{
			{
				Name:       "whoami",
				Complexity: "O(1)",
				Scope:      command.ScopeConnection, Access: command.AccessRead,
				Summary: "Returns the connection's user.",
			},
			{
				Name: "users", Flags: admin,
				Complexity: perUser,
				Access:     command.AccessInspect,
				Summary:    "Lists the names of all users.",
			},
			{
				Name: "list", Like: "users",
				Access:  command.AccessInspect,
				Summary: "Describes all users by their rules.",
			},
			{
				Name: "getuser", Flags: admin, Complexity: "O(1)",
				Syntax:  "username",
				Access:  command.AccessInspect,
				Summary: "Describes a user by its rules.",
			},
			{
				Name:       "cat",
				Complexity: "O(N), N being the number of commands", Syntax: "[category]",
				Scope: command.ScopeConnection, Access: command.AccessRead,
				Summary: "Lists the categories of commands, or the commands of one.",
			},
			{
				Name: "dryrun", Flags: admin, Since: "7.0.0",
				Complexity: "O(1)", Syntax: "username command [arg...]",
				Access:  command.AccessInspect,
				Summary: "Returns whether a user may execute a command.",
			},
			{
				Name: "log", Flags: admin,
				Complexity: "O(N), N being the number of entries", Syntax: "operation:[count:integer | RESET]",
				Scope:   command.ScopeNode,
				Summary: "Returns the last logins and commands that were refused.",
			},
			{
				Name:       "genpass",
				Complexity: "O(1)", Syntax: "[bits:integer]",
				Scope: command.ScopeConnection, Access: command.AccessRead,
				Summary: "Returns a random password.",
			},
			{
				Name: "load", Like: "users",
				Role: command.RoleRefused, Traits: command.NeedsNode,
				Summary: "Replaces the users by those of the users file.",
			},
			{
				Name: "setuser", Flags: admin,
				Complexity: "O(1)", Syntax: "username [rule...]",
				Tips: tipsAllNodesSucceed,
				Role: command.RoleRefused, Traits: command.NeedsNode, Tag: command.TagACLSetUser,
				Summary: "Creates or changes a user of the whole cluster.",
			},
			{
				Name: "save", Flags: admin, Complexity: "O(1)",
				Tips:  tipsAllNodesSucceed,
				Scope: command.ScopeNode, Role: command.RoleRefused, Traits: command.NeedsNode,
				Summary: "Writes the users into the users file. Changes are stored without it.",
			},
			{
				Name: "deluser", Like: "setuser", Syntax: "username...",
				Tag:     command.TagACLDelUser,
				Summary: "Removes users from the whole cluster.",
			},
			command.HelpSubcommand("6.0.0"),
		},
	}}
}
