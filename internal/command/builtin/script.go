package builtin

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// scriptCommands returns the commands that run and manage Lua scripts and functions. The
// definitions are only metadata; the commands are implemented elsewhere. Besides the documentation
// that COMMAND DOCS reports, they use these fields:
//   - KeySpecs and FindKeys locate the keys that a script declares, whose count is argument 2.
//     Package server additionally checks the keys of each command that the script calls.
//   - KindEngine marks a command that package engine carries out in several steps.
//   - Role is how the command is handled after MULTI: run in transaction order (RoleOnData), run
//     after the rest of the transaction (RoleFrontEnd), or not allowed (RoleRejected).
//   - Access classifies it for the audit log and read-only consoles.
//   - Like names an earlier command from which unset fields, except Access and Tag, are copied.
//   - In Categories, a leading "-" removes an ACL category that the flags would imply.
func scriptCommands() []*command.Spec {
	const flags = command.FlagNoScript | command.FlagStale | command.FlagSkipMonitor | command.FlagNoMandatoryKeys
	reads := []command.KeySpec{command.KeysCounted(2, "RO access")}
	writes := []command.KeySpec{command.KeysCounted(2, "RW access update")}
	specs := []*command.Spec{
		{
			Name: "eval", Kind: command.KindEngine, Flags: flags,
			FindKeys: keysAfterCount(1), KeySpecs: writes,
			Since: "2.6.0", Complexity: "Depends on the script", Syntax: "script numkeys:integer [key...] [arg...]",
			Role: command.RoleOnData, Access: command.AccessRun, Traits: command.ScriptBySource,
			Summary: "Executes a Lua script.",
		},
		{
			Name: "evalsha", Like: "eval",
			Syntax: "sha1 numkeys:integer [key...] [arg...]",
			Access: command.AccessRun, Traits: command.ScriptByDigest,
			Summary: "Executes a cached Lua script, identified by its SHA-1 digest.",
		},
		{
			Name: "eval_ro", Like: "eval",
			Flags: flags | command.FlagReadOnly, Categories: "-read",
			KeySpecs: reads,
			Since:    "7.0.0",
			Summary:  "Executes a read-only Lua script.",
		},
		{
			Name: "evalsha_ro", Like: "eval_ro",
			Syntax:  "sha1 numkeys:integer [key...] [arg...]",
			Traits:  command.ScriptByDigest,
			Summary: "Executes a cached read-only Lua script, identified by its SHA-1 digest.",
		},
		{
			Name: "fcall", Like: "eval",
			Since: "7.0.0", Complexity: "Depends on the function", Syntax: "function numkeys:integer [key...] [arg...]",
			Access: command.AccessRun, Traits: command.CallsFunction,
			Summary: "Calls a function from a loaded library.",
		},
		{
			Name: "fcall_ro", Like: "eval_ro",
			Complexity: "Depends on the function", Syntax: "function numkeys:integer [key...] [arg...]",
			Traits:  command.CallsFunction,
			Summary: "Calls a read-only function from a loaded library.",
		},
		{
			Name: "function", Since: "7.0.0", SubFlags: command.FlagNoScript,
			Scope: command.ScopeCluster, Role: command.RoleRejected,
			Summary: "Commands for managing function libraries, which are shared by all nodes of a cluster.",
			Subs:    functionSubcommands(),
		},
		{
			Name: "script", Since: "2.6.0", SubFlags: command.FlagNoScript,
			Scope: command.ScopeCluster, Role: command.RoleFrontEnd,
			Summary: "Commands for managing cached and running scripts.",
			Subs:    scriptSubcommands(),
		},
	}
	return command.InGroup("scripting", specs)
}

func scriptSubcommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "debug", Since: "3.2.0",
			Complexity: "O(1)", Syntax: "mode:(YES | SYNC | NO)",
			Scope: command.ScopeConnection, Access: command.AccessRead,
			Summary: "Script debugging is not supported, so enabling it returns an error.",
		},
		{
			Name:       "exists",
			Complexity: "O(N), where N is the number of digests",
			Tips:       "request_policy:all_shards response_policy:agg_logical_and",
			Syntax:     "sha1...",
			Role:       command.RoleOnData, Access: command.AccessRead, Tag: command.TagScriptExists,
			Summary: "Reports whether the script with each given SHA-1 digest is cached.",
		},
		{
			Name:       "flush",
			Complexity: "O(N), where N is the number of scripts",
			Tips:       tipsAllNodesSucceed,
			Syntax:     "[flush-type:(ASYNC | SYNC)]",
			Role:       command.RoleOnData,
			Summary:    "Removes all scripts from the script cache.",
		},
		{
			Name: "kill", Flags: command.FlagAllowBusy,
			Complexity: "O(N), where N is the number of running scripts",
			Tips:       "request_policy:all_shards response_policy:one_succeeded",
			Summary:    "Aborts the longest-running script on each node and discards its writes.",
		},
		{
			Name: "load", Flags: command.FlagStale,
			Complexity: "O(N), where N is the length of the script",
			Tips:       tipsAllNodesSucceed,
			Syntax:     "script",
			Role:       command.RoleOnData, Access: command.AccessRun, Tag: command.TagScriptLoad,
			Traits:  command.Setup,
			Summary: "Compiles a script for EVALSHA and returns its SHA-1 digest.",
		},
		{
			Name: "show", Since: "8.0.0",
			Complexity: "O(N), where N is the length of the script",
			Syntax:     "sha1",
			Access:     command.AccessRead,
			Summary:    "Returns the source code of a cached script.",
		},
		command.HelpSubcommand("5.0.0"),
	}
}

func functionSubcommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "delete", Kind: command.KindEngine, Flags: command.FlagWrite,
			Complexity: "O(N), where N is the number of libraries",
			Tips:       tipsAllShardsSucceed,
			Syntax:     "library-name",
			Access:     command.AccessLibrary,
			Summary:    "Deletes a library and its functions.",
		},
		{
			Name: "dump", Kind: command.KindEngine,
			Complexity: "O(N), where N is the total size of all libraries",
			Access:     command.AccessRead,
			Summary:    "Serializes all libraries for FUNCTION RESTORE, in a format that is compatible with Redis.",
		},
		{
			Name: "flush", Like: "delete",
			Complexity: "O(N), where N is the number of functions",
			Syntax:     "[flush-type:(ASYNC | SYNC)]",
			Summary:    "Deletes all libraries.",
		},
		{
			Name: "kill", Flags: command.FlagAllowBusy,
			Complexity: "O(N), where N is the number of running scripts",
			Tips:       "request_policy:all_shards response_policy:one_succeeded",
			Role:       command.RoleFrontEnd,
			Summary:    "Aborts the longest-running function on each node and discards its writes.",
		},
		{
			Name: "list", Kind: command.KindEngine,
			Complexity: "O(N), where N is the number of functions",
			Tips:       tipsUnordered,
			Syntax:     "[LIBRARYNAME library-name-pattern] [WITHCODE]",
			Access:     command.AccessRead,
			Summary:    "Lists the libraries and their functions.",
		},
		{
			Name: "load", Kind: command.KindEngine,
			Flags:      command.GrowingWrite,
			Complexity: "O(N), where N is the total size of all libraries",
			Tips:       tipsAllShardsSucceed,
			Syntax:     "[REPLACE] function-code",
			Access:     command.AccessLibrary,
			Traits:     command.Setup,
			Summary:    "Adds a library and returns its name.",
		},
		{
			Name: "restore", Like: "load",
			Syntax:  "serialized-value [policy:(FLUSH | APPEND | REPLACE)]",
			Tag:     command.TagFunctionRestore,
			Summary: "Restores libraries from the output of FUNCTION DUMP.",
		},
		{
			Name: "stats", Kind: command.KindEngine, Flags: command.FlagAllowBusy,
			Complexity: "O(N), where N is the number of running scripts",
			Tips:       "nondeterministic_output request_policy:all_shards response_policy:special",
			Scope:      command.ScopeNode, Access: command.AccessRead, Tag: command.TagFunctionStats,
			Summary: "Returns the longest-running function, and the number of libraries and functions.",
		},
		command.HelpSubcommand("7.0.0"),
	}
}

// keysAfterCount returns a Spec.FindKeys function for commands whose second argument is the number
// of keys, which may be 0. The keys follow that argument, step positions apart. For example, with a
// step of 1, the keys of "EVAL script 2 a b x" are a and b.
func keysAfterCount(step int) func(args [][]byte) []int {
	const countIndex = 2
	return func(args [][]byte) []int {
		n, ok := resp.ParseInt(args[countIndex])
		if !ok || n < 0 || n > int64((len(args)-countIndex-1)/step) {
			return nil
		}
		return command.KeyPositions(countIndex+1, int(n), step)
	}
}
