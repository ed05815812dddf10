package builtin

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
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
				Complexity: "O(N), where N is the number of samples",
				Syntax:     "key [SAMPLES count]", Do: doMemoryUsage,
				Summary: "Estimates the memory usage of a key by sampling its elements. SAMPLES 0 " +
					"examines all elements.",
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

const (
	entryOverhead  = 24 // approximate overhead per key, in bytes
	defaultSamples = 5  // default for SAMPLES, as in Redis
)

// doMemoryUsage executes MEMORY USAGE. For a collection, it estimates the size from a sample of the
// elements, and scales the estimate by the value's compression ratio.
func doMemoryUsage(c *command.Call) {
	samples := int64(defaultSamples)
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
		samples = n
	}
	key := c.Args[2]
	e := c.Peek(key)
	if e == nil {
		c.W.Null()
		return
	}
	size := int64(entryOverhead + len(key))
	typ := c.Table().TypeOf(e.Kind)
	large := e.Large()
	// The type has no elements to sample, so use the stored size of the whole value.
	if typ.ElementBytes == nil {
		c.W.Int(size + e.StoredBytes())
		return
	}
	// storedRatio is the ratio of stored to uncompressed size, which is 1 without compression.
	storedRatio := float64(max(e.StoredBytes(), 1)) / float64(max(e.Bytes(), 1))
	collection := c.Open(key, typ.Kind)
	elementBytes := sampledBytes(c, collection, typ, large, samples)
	// A stream stores its consumer groups and pending entries in a side collection.
	if side := collection.Side(); side != nil {
		elementBytes += sampledBytes(c, side, typ, large, samples)
	}
	c.W.Int(size + int64(float64(elementBytes)*storedRatio))
}

// sampledBytes estimates the total size of a collection's elements by extrapolating from the first
// samples elements. If samples is 0, it measures all of them.
func sampledBytes(c *command.Call, collection *store.Collection, typ *command.Type, large bool, samples int64) int64 {
	seen := int64(0)
	bytes := int64(0)
	for _, e := range collection.From(0) {
		bytes += int64(typ.ElementBytes(&e, large))
		c.AddWork(1)
		seen++
		if seen == samples {
			break
		}
	}
	return bytes * int64(collection.Len()) / max(seen, 1)
}
