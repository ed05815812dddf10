package script

import (
	"crypto/sha1"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"
)

var redisFunctions = map[string]function{
	"acl_check_cmd":      redisAllowed,
	"breakpoint":         func(vm *machine, L *lua.LState) int { L.Push(lua.LFalse); return 1 }, // there is no debugger
	"call":               func(vm *machine, L *lua.LState) int { return redisCall(vm, L, true) },
	"debug":              func(vm *machine, L *lua.LState) int { return 0 },
	"error_reply":        redisErrorReply,
	"log":                redisLog,
	"pcall":              func(vm *machine, L *lua.LState) int { return redisCall(vm, L, false) },
	"replicate_commands": func(vm *machine, L *lua.LState) int { L.Push(lua.LTrue); return 1 },
	"set_repl":           redisSetReplication,
	"setresp":            redisSetVersion,
	"sha1hex":            redisDigest,
	"status_reply":       redisStatusReply,
}

// The levels of redis.log.
const (
	LogDebug = iota
	LogVerbose
	LogNotice
	LogWarning
)

func (vm *machine) openRedis(version string) {
	fields := append(logLevels(), number("REPL_NONE", 0), number("REPL_AOF", 1),
		number("REPL_SLAVE", 2), number("REPL_REPLICA", 2), number("REPL_ALL", 3))
	vm.library("redis", append(fields, versionFields(version)...)...)
	vm.globals.RawSetString("server", vm.globals.RawGetString("redis")) // Valkey's name for it
	vm.openLibraries(version, []string{"redis", "server"})
	vm.library("os") // since Redis 7.4
}

func number(name string, n int) field { return field{name, lua.LNumber(n)} }

func logLevels() []field {
	return []field{
		number("LOG_DEBUG", LogDebug), number("LOG_VERBOSE", LogVerbose),
		number("LOG_NOTICE", LogNotice), number("LOG_WARNING", LogWarning),
	}
}

func versionFields(version string) []field {
	return []field{{"REDIS_VERSION", lua.LString(version)}, number("REDIS_VERSION_NUM", versionNumber(version))}
}

// osClock returns a time in seconds, for measuring.
func osClock(vm *machine, L *lua.LState) int {
	elapsed := time.Duration(0)
	if vm.input.Elapsed != nil {
		elapsed = vm.input.Elapsed()
	}
	return vm.pushNumber(L, elapsed.Seconds())
}

// versionNumber is 0x070200 for "7.2.0".
func versionNumber(version string) int {
	n := 0
	for _, part := range strings.SplitN(version+".0.0", ".", 4)[:3] {
		v, _ := parseNumber(part)
		n = n<<8 | int(v)&0xff
	}
	return n
}

// raiseTable raises an error as the table that errorTable makes.
func (vm *machine) raiseTable(L *lua.LState, text string) { vm.raise(L, vm.errorTable(text)) }

// commandLine returns the arguments of a command. They are valid until the next call.
func (vm *machine) commandLine(L *lua.LState) ([][]byte, string) {
	n := L.GetTop()
	if n == 0 {
		return nil, "Please specify at least one argument for this redis lib call"
	}
	vm.dropCommandLine()
	numbers, size := vm.arena.buffer[:0], 0
	for i := 1; i <= n; i++ {
		var word []byte
		switch v := L.Get(i).(type) {
		case lua.LString:
			word = bytesOf(string(v))
		case lua.LNumber:
			from := len(numbers)
			numbers = appendArgument(numbers, float64(v)) // if it moves, earlier words keep the old bytes
			word = slices.Clip(numbers[from:])
		default:
			return nil, "Lua redis lib command arguments must be strings or integers"
		}
		vm.words = append(vm.words, word)
		size += len(word)
	}
	if size > keepBytes { // the command may copy them
		vm.meter.reserve(L, size)
	}
	vm.meter.work(L, n+min(size, keepBytes)/bytesPerStep)
	return vm.words, ""
}

// keepBytes is the size up to which the buffers of redis.call are used again.
const keepBytes = 64 << 10

// dropCommandLine frees the result of commandLine.
func (vm *machine) dropCommandLine() {
	const wordBytes = 24
	clear(vm.words)
	vm.words = vm.words[:0]
	if cap(vm.words) > keepBytes/wordBytes {
		vm.words = nil
	}
}

func redisCall(vm *machine, L *lua.LState, raise bool) int {
	result, failed := vm.command(L)
	if failed && raise {
		vm.raise(L, result)
	}
	L.Push(result)
	return 1
}

// command executes the command on the stack, and returns its reply or its error.
func (vm *machine) command(L *lua.LState) (result lua.LValue, failed bool) {
	building := vm.meter.building
	args, problem := vm.commandLine(L)
	if problem != "" {
		return vm.errorTable(problem), true
	}
	reply := vm.input.Call(vm.reply[:0], vm.resp, args)
	if cap(reply) <= keepBytes {
		vm.reply = reply
	}
	vm.dropCommandLine()
	vm.meter.building = building
	vm.meter.afterCommand()
	vm.meter.reserve(L, 0)
	failed = len(reply) == 0 || reply[0] == '-'
	if !failed && resultsIgnored(L) {
		return lua.LNil, false
	}
	r := replyReader{vm: vm, L: L, buf: reply}
	result, err := r.value()
	if err != nil {
		return vm.errorTable("-" + err.Error()), true
	}
	return result, failed
}

func redisAllowed(vm *machine, L *lua.LState) int {
	args, problem := vm.commandLine(L)
	if problem != "" {
		vm.raiseTable(L, problem)
	}
	allowed, known := true, true
	if vm.input.Allowed != nil {
		allowed, known = vm.input.Allowed(args)
	}
	vm.dropCommandLine()
	if !known {
		vm.raiseTable(L, "Invalid command passed to redis.acl_check_cmd()")
	}
	L.Push(lua.LBool(allowed))
	return 1
}

func redisDigest(vm *machine, L *lua.LState) int {
	if L.GetTop() != 1 {
		vm.raiseTable(L, "wrong number of arguments")
	}
	s, _ := toText(L.Get(1))
	vm.meter.reserve(L, len(s))
	L.Push(lua.LString(Digest(s)))
	return 1
}

// Digest returns the name of a script for EVALSHA: the SHA-1 of its source in hexadecimal.
func Digest(source string) string {
	sum := sha1.Sum([]byte(source))
	return hex.EncodeToString(sum[:])
}

// oneText returns the only argument of error_reply and status_reply.
func oneText(L *lua.LState) (string, bool) {
	s, ok := L.Get(1).(lua.LString)
	return string(s), ok && L.GetTop() == 1
}

func redisErrorReply(vm *machine, L *lua.LState) int {
	text, ok := oneText(L)
	vm.meter.reserve(L, 2*len(text))
	if !ok {
		text = "wrong number or type of arguments"
	} else if !strings.HasPrefix(text, "-") {
		text = "-" + text
	}
	L.Push(vm.errorTable(text))
	return 1
}

func redisStatusReply(vm *machine, L *lua.LState) int {
	if _, ok := oneText(L); ok {
		L.Push(vm.record(okField, L.Get(1)))
	} else {
		L.Push(vm.errorTable("wrong number or type of arguments"))
	}
	return 1
}

// maxLogBytes limits the text of redis.log.
const maxLogBytes = 1 << 10

func redisLog(vm *machine, L *lua.LState) int {
	if L.GetTop() < 2 {
		vm.raiseTable(L, "redis.log() requires two arguments or more.")
	}
	n, ok := toNumber(L.Get(1))
	if !ok {
		vm.raiseTable(L, "First argument must be a number (log level).")
	}
	level := toInt64(float64(n))
	if level < LogDebug || level > LogWarning {
		vm.raiseTable(L, "Invalid debug level.")
	}
	if vm.input.Log == nil {
		return 0
	}
	var words []string
	for i, remaining := 2, maxLogBytes; i <= L.GetTop() && remaining > 0; i++ {
		if text, ok := toText(L.Get(i)); ok {
			words = append(words, text[:min(len(text), remaining)])
			remaining -= len(text) + 1
		}
	}
	vm.input.Log(int(level), strings.Clone(strings.Join(words, " "))) // see arena
	return 0
}

// redisSetReplication checks its argument and does nothing else: all writes of a script are replicated.
func redisSetReplication(vm *machine, L *lua.LState) int {
	if L.GetTop() != 1 {
		vm.raiseTable(L, "redis.set_repl() requires one argument.")
	}
	if n, _ := toNumber(L.Get(1)); toInt64(float64(n))&^3 != 0 {
		vm.raiseTable(L, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
	return 0
}

func redisSetVersion(vm *machine, L *lua.LState) int {
	if L.GetTop() != 1 {
		vm.raiseTable(L, "redis.setresp() requires one argument.")
	}
	n, _ := toNumber(L.Get(1))
	version := toInt64(float64(n))
	if version != 2 && version != 3 {
		vm.raiseTable(L, "RESP version must be 2 or 3.")
	}
	vm.resp = int(version)
	return 0
}
