// Package script compiles and runs Lua scripts as Redis does: for EVAL, EVALSHA and SCRIPT LOAD,
// and the functions of FUNCTION and FCALL. It knows neither the server nor the store. A script's
// commands are a function that the caller passes:
//
//	e := script.New(script.Options{Version: "7.2.0"})
//	s, err := e.Load("return redis.call('GET', KEYS[1])") // err is a whole error reply: "ERR Error compiling …"
//	e.Run(w, s, script.Input{Keys: keys, Args: args, Call: call})
//	l, err := e.LoadLibrary("#!lua name=…") // l.Functions are scripts, too
//
// Run writes the reply to a resp.Writer. call receives the arguments of a command and appends the
// command's reply as the protocol has it. So a command has one implementation, and Redis's
// documented conversions are all that lies between it and Lua.
//
// # How a script is executed
//
//	source ──parse──▶ syntax tree ──rewrite, compile──▶ byte code ──link──▶ gopher-lua's VM
//
// github.com/yuin/gopher-lua is Lua 5.1 with small differences, which would give wrong results
// without an error: 1e15 as text, "010" + 1, string.format("%5.1f"). Therefore:
//
//   - rewrite.go replaces operators whose results differ by calls (operators.go);
//   - statements.go replaces statements that gopher-lua compiles wrongly, such as a, b = b, a;
//   - all library functions are this package's own (lib_*.go), written from the Lua 5.1 reference
//     manual and the documentation of the libraries, and compared with a real Redis;
//   - link.go turns the names of these functions into constants;
//   - errors.go words the VM's errors as Lua does, with the names of variables (names.go, scopes.go).
//
// # Invariants
//
//   - A run depends on its Input and on the functions in it alone: on no clock, random number,
//     address or map order. A run that is repeated makes the same calls and has the same result.
//   - Nothing of a run is visible to the next one. Globals and libraries are read-only
//     (machine.seal); settings of cjson and the seed of math.random are reset, and so is all that a
//     function has changed in its library (instance.go).
//   - Control.Stop ends any script, also one that catches errors or is inside a long pattern match (meter.go).
//   - A Quota ends a run in the same way, without a timer or a second goroutine.
//   - A call stack, a nesting of calls between Go and Lua, and the source's nesting are bounded as
//     in Redis, or by the stack of a goroutine.
//
// # Memory
//
// A run that keeps more than Options.MaxMemory ends with an error that it cannot catch. The limit
// includes its arguments, compiling, its reply, and the bytes that the caller keeps for it
// (Input.Elsewhere). All of a run's own memory above 256 KiB is also charged to a Budget.
//
// Functions written in Go reserve memory before they allocate it (allocate.go). gopher-lua does not
// count what it allocates, so the meter asks the Go runtime how much the process has allocated. When
// that exceeds the run's allowance, all values that the script can reach are counted (reachable.go).
// A check follows at most 16 slow instructions later, and one instruction can allocate 1 MiB.
//
// A short run allocates nothing but its closures: its strings, numbers and tables come from memory that
// the next run uses again (arena.go). Only internals.go knows gopher-lua's unexported fields.
//
// # Left out
//
// Which keys a script may use, access rights, atomicity and the log belong to the caller.
// docs/redis-compatibility.md lists what differs from Redis.
package script
