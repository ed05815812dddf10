package builtin

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// memoryCommands returns the MEMORY command. MEMORY USAGE reads a key, so it is implemented in this
// file; the server executes the other subcommands.
func memoryCommands() []*command.Spec {
	return []*command.Spec{{
		Name: "memory", Group: "server", Since: "4.0.0",
		Summary:  "Commands for inspecting memory usage.",
		Handling: command.Handling{Scope: command.ScopeNode, Role: command.RoleFrontEnd},
		Subs: []*command.Spec{
			{
				Name: "usage", Flags: command.FlagReadOnly, KeyFlags: "RO",
				FirstKey: 2, LastKey: 2,
				Complexity: "O(1)",
				Syntax:     "key [SAMPLES count]", Do: doMemoryUsage,
				Summary:   "Returns the memory usage of a key and its whole value. SAMPLES is accepted but ignored.",
				Handling:  command.Handling{Traits: command.NoTouch},
				Execution: command.Execution{Uncounted: true},
			},
			{
				Name: "stats", Complexity: "O(1)",
				Tips:     "nondeterministic_output request_policy:all_shards response_policy:special",
				Summary:  "Describes how the server uses memory.",
				Handling: command.Handling{Access: command.AccessRead},
			},
			{
				Name: "doctor", Like: "stats",
				Summary:  "Reports whether the server needs more memory.",
				Handling: command.Handling{Access: command.AccessRead, Traits: command.TextReply},
			},
			{
				Name: "purge", Flags: command.FlagNoScript, Complexity: "O(N), where N is the size of the Go heap",
				Tips:    tipsAllShardsSucceed,
				Summary: "Returns unused memory to the operating system. The server also does this automatically.",
			},
			command.HelpSubcommand("4.0.0"),
		},
	}}
}

const entryOverhead = 24 // approximate overhead per key, in bytes

// doMemoryUsage executes MEMORY USAGE. It reports the size of the value as stored, after compression.
// That size may differ between replicas, so the command must not have FlagFast, which would let a
// transaction put it into a log entry.
func doMemoryUsage(c *command.Call) {
	// The request is "MEMORY USAGE key [SAMPLES count]".
	if len(c.Args) > 3 {
		n, ok := resp.ParseInt(c.Args[len(c.Args)-1])
		wellFormed := len(c.Args) == 5 && resp.EqualFold(c.Args[3], "samples")
		if !wellFormed || (ok && n < 0) {
			c.W.Error(command.ErrSyntax)
			return
		}
		if !ok {
			c.W.Error(command.ErrNotInteger)
			return
		}
	}
	key := c.Args[2]
	e := c.Peek(key)
	if e == nil {
		c.W.Null()
		return
	}
	c.W.Int(int64(entryOverhead+len(key)) + e.StoredBytes())
}
