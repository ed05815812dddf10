package engine_test

import (
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests Redis functions (FUNCTION and FCALL) on an in-process standalone node.
// c.Want(reply, command...) runs a command and checks its reply. In an expected reply, a leading
// "+" marks a status, a leading "-" an error, and a trailing "..." matches any suffix.
// library(name, function, body) returns the source code of a library with a single function.

// counters is a function library with three functions: "raise" increments a key, "read" is a
// read-only GET, and "endless" writes a key and then loops forever.
const counters = `#!lua name=counters
redis.register_function('raise', function(keys, args) return redis.call('INCRBY', keys[1], args[1]) end)
redis.register_function{function_name='read', flags={'no-writes'}, callback=function(keys) return redis.call('GET', keys[1]) end}
redis.register_function('endless', function(keys) redis.call('SET', keys[1], 1) while true do end end)`

func TestFCall_RunsTheFunctionsOfALibrary(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	c.Want("counters", "FUNCTION LOAD", counters)
	// The arguments of FCALL are the case-insensitive function name, the number of keys, the keys
	// and other arguments.
	c.Want(5, "FCALL raise 1 k 5")
	c.Want(7, "FCALL RAISE 1 k 2")
	c.Want("7", "FCALL_RO read 1 k")

	c.Want("-ERR Can not execute a script with write flag using *_ro command.", "FCALL_RO raise 1 k 5")
	c.Want("-ERR value is not an integer or out of range script: raise, on @user_function:2.", "FCALL raise 1 k x")
	c.Want("-ERR Function not found", "FCALL missing 0")
	// An unknown function is reported before an invalid number of keys.
	c.Want("-ERR Function not found", "FCALL missing x")
	c.Want("-ERR Bad number of keys provided", "FCALL read x")

	c.Want("-ERR Library 'counters' already exists", "FUNCTION LOAD", counters)
	// "Read" collides with the function "read", so the library "other" is not created.
	c.Want("-ERR Function ...", "FUNCTION LOAD", library("other", "Read", ""))
	c.Want("-ERR Library not found", "FUNCTION DELETE other")
	c.Want("-ERR DUMP payload version or checksum are wrong", "FUNCTION RESTORE x")
	c.Want("-NOTBUSY No scripts in execution right now.", "FUNCTION KILL")

	const notAllowed = "-ERR This Redis command is not allowed from script..."
	c.Want(notAllowed, "EVAL", "return redis.call('FCALL', 'read', 1, 'k')", 0)
	c.Want(notAllowed, "EVAL", "return redis.call('FUNCTION', 'FLUSH')", 0)
}

// Each case loads libraries that collide with a dump, by library name or by function name, and then
// restores the dump with one of the three policies. Function names are case-insensitive.
func TestFunctionRestore_RestoresLibraries(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	c.Want("counters", "FUNCTION LOAD", counters)
	c.Want("one", "FUNCTION LOAD", library("one", "f", "return 1"))
	payload := c.Words("FUNCTION DUMP")

	sameLibrary := library("one", "f", "return 2")
	sameFunction := library("two", "F", "return 3")
	unrelated := library("two", "g", "")
	for _, test := range []struct {
		loaded        []string
		policy, reply string
		result        int // returned by function f after the restore
		libraries     int
	}{
		// The dump contains "counters" and "one", whose f returns 1. APPEND fails on a collision,
		// which leaves only the loaded library.
		{[]string{sameLibrary}, "APPEND", "-ERR Library one already exists", 2, 1},
		{[]string{sameFunction}, "APPEND", "-ERR Function f already exists", 3, 1},
		// Both policies restore the dumped f. REPLACE keeps the unrelated library, whereas FLUSH
		// removes it.
		{[]string{sameLibrary, unrelated}, "REPLACE", "+OK", 1, 3},
		{[]string{sameLibrary, unrelated}, "FLUSH", "+OK", 1, 2},
	} {
		c.Want("+OK", "FUNCTION FLUSH")
		for _, source := range test.loaded {
			c.Want(resptest.Any, "FUNCTION LOAD", source)
		}
		c.Want(test.reply, "FUNCTION RESTORE", payload, test.policy)
		c.Want(test.result, "FCALL f 0")
		c.Want(slices.Repeat([]any{resptest.Any}, test.libraries), "FUNCTION LIST")
	}
}

func TestFunctionKill_DiscardsTheFunctionsWrites(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	runner := h.Connect()
	c.Want("counters", "FUNCTION LOAD", counters)
	runner.Send("fcall endless 1 k")
	h.AwaitScripts(1)

	running := []any{"name", "endless", "command", []any{"fcall", "endless", "1", "k"}, "duration_ms", resptest.AnyInt}
	c.Want([]any{"running_script", running, "engines", resptest.Any}, "FUNCTION STATS")
	// SCRIPT KILL does not apply to functions.
	c.Want("-...", "SCRIPT KILL")
	c.Want("+OK", "FUNCTION KILL")
	runner.WantNext("-ERR Script killed by user with FUNCTION KILL...")
	c.Want(0, "EXISTS k")
}

func TestExec_AllowsWritesAfterAReadOnlyScript(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	resptest.Check(t, exec(c, `EVAL_RO "return 1" 0`, "SET k v"), []any{1, "+OK"})
}
