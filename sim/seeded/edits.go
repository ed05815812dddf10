package seeded

// An edit inserts a statement at the start of a function of Go's standard library. The functions that the
// statements call are in _runtime/seeded.go.
type edit struct {
	file      string // below GOROOT/src
	function  string // empty: add a declaration to the end of the file
	statement string
}

var edits = []edit{
	// Random numbers follow the seed.
	{"runtime/rand.go", "randinit", "seededInit()"},
	{"runtime/rand.go", "mrandinit", "return"},
	{"runtime/rand.go", "bootstrapRand", "return seededNext(&seeded.cheap)"},
	{"runtime/rand.go", "rand", "return seeded.maps"},
	{"runtime/rand.go", "cheaprand", "return uint32(seededNext(&seeded.cheap))"},
	{"runtime/select.go", "selectgo", "seeded.cheap = seededNext(&seeded.order)"},
	{"runtime/vgetrandom_linux.go", "vgetrandom", "return seededFill(p), true"},
	{"crypto/internal/sysrand/rand_wasip1.go", "", "//go:linkname seededFill runtime.seededFill\nfunc seededFill([]byte) int"},
	{"crypto/internal/sysrand/rand_wasip1.go", "read", "seededFill(b); return nil"},

	// The variables of a package do not depend on the other packages of the program, nor hashes on
	// the processor.
	{"runtime/proc.go", "doInit1", "seededStreams(0); defer seededStreams(seeded.seed)"},
	{"runtime/alg.go", "alginit", "seededHashes(); return"},
	{"runtime/alg.go", "trimHash", "return h"},
	{"internal/runtime/maps/table.go", "split", `if t.localDepth > 20 { fatal("a seeded program has a map with more than 7,000 pointers as keys") }`},

	// Addresses of mappings are the same each time, whatever the kernel would choose.
	{"syscall/syscall_linux.go", "", "var seededAddress uintptr = 1 << 45"},
	{"syscall/syscall_linux.go", "Syscall6", "if trap == SYS_MMAP && a1 == 0 { a1 = seededAddress; seededAddress += (a2 + 1<<21) &^ (1<<21 - 1) }"},

	// One thread runs everything, one goroutine after the other. Nothing interrupts a goroutine
	// that does not wait.
	{"runtime/os_linux.go", "getCPUCount", "return 1"},
	{"runtime/debug.go", "GOMAXPROCS", "n = 0"},
	{"runtime/proc.go", "newm", `if pp == nil { return }; throw("a seeded program has only one thread")`},
	{"runtime/proc.go", "LockOSThread", "return"},
	{"runtime/proc.go", "lockOSThread", "return"},
	{"runtime/proc.go", "UnlockOSThread", "return"},
	{"runtime/proc.go", "unlockOSThread", "return"},
	{"os/signal/signal.go", "Notify", "return"},

	// The seed chooses the next goroutine. All wait in one queue.
	{"runtime/proc.go", "findRunnable", "getg().m.p.ptr().schedtick = 1"},
	{"runtime/proc.go", "runqput", "next = false"},
	{"runtime/proc.go", "runqget", "seededPick(pp)"},
	{"runtime/proc.go", "stealWork", "return nil, false, now, 0, false"},

	// A garbage collection happens at one moment, between two steps of the goroutine that caused it.
	{"runtime/mgc.go", "gcenable", "defer gcBgMarkStartWorkers()"},
	{"runtime/mgcscavenge.go", "bgscavenge", "c <- 1; gopark(nil, nil, waitReasonZero, traceBlockForever, 1)"},
	{"runtime/mgc.go", "clearpools", "seededCollect()"},
	{"sync/pool.go", "poolCleanup", "return"},
	{"runtime/mfinal.go", "wakefing", "if seeded.interrupted == 0 { return nil }"},
	{"runtime/mcleanup.go", "needsWake", "if seeded.interrupted == 0 { return false }"},
	{"runtime/proc.go", "schedEnableUser", "if !enable { seeded.interrupted.set(getg().m.curg) }"},
	{"runtime/time.go", "check", "if seeded.interrupted != 0 { return now, 0, false }"},

	// Time passes only when the program waits or runs another goroutine.
	{"runtime/time_fake.go", "time_now", "seededClock()"},
	{"runtime/time.go", "time_runtimeNano", "seededClock()"},
	{"runtime/lock_futex.go", "beforeIdle", "return nil, seededIdle()"},
	{"runtime/lock_wasip1.go", "beforeIdle", "return nil, seededIdle()"},
	{"runtime/time_fake.go", "write", "return write1(fd, p, n)"},

	// Timers of the same moment fire in the order of their creation. Otherwise the shape of their heap
	// would decide, and select inserts timers there in the order of their addresses.
	{"runtime/time.go", "init", "seeded.timers++; t.rand = seeded.timers"},

	// Machines.
	{"runtime/time.go", "newTimer", "f, arg = seededOwned(f, arg)"},

	// The program's surroundings are always the same.
	{"runtime/proc.go", "getGodebugEarly", `return "asyncpreemptoff=1,gcstoptheworld=2", true`},
	{"runtime/runtime1.go", "goenvs_unix", "envs = seededEnvironment(); return"},
	{"os/exec.go", "Getpid", "return 1"},
	{"os/sys_linux.go", "hostname", `return "seeded", nil`},
	{"os/sys_bsd.go", "hostname", `return "seeded", nil`}, // WebAssembly too

	// Errors have the same texts in WebAssembly as on Linux. Programs log them, and send them to each other.
	{"syscall/syscall_wasip1.go", "Error", `if e == EIO { return "input/output error" }; ` +
		`if int(e) < len(errorstr) && errorstr[e] != "" { return string(errorstr[e][0]|0x20) + errorstr[e][1:] }`},
}

// A replacement changes each occurrence of a text in a file.
type replacement struct{ file, old, new string }

var replacements = []replacement{
	// Only maps use runtime.rand.
	{"math/rand/rand.go", " runtime.rand\n", " runtime.seededRand\n"},
	{"math/rand/v2/rand.go", " runtime.rand\n", " runtime.seededRand\n"},
	{"hash/maphash/maphash_runtime.go", " runtime.rand\n", " runtime.seededRand\n"},
	{"os/tempfile.go", " runtime.rand\n", " runtime.seededRand\n"},
	{"crypto/internal/sysrand/rand_wasip1.go", `import "syscall"`, `import ("syscall"; _ "unsafe")`},

	// The order of a map does not depend on addresses. Keys with the same hash must fit into one table.
	{"internal/runtime/maps/map.go", "typ.Hasher(", "seededHash(typ, "},
	{"internal/runtime/maps/runtime.go", "typ.Hasher(", "seededHash(typ, "},
	{"internal/runtime/maps/runtime_fast32.go", "typ.Hasher(", "seededHash(typ, "},
	{"internal/runtime/maps/runtime_fast64.go", "typ.Hasher(", "seededHash(typ, "},
	{"internal/runtime/maps/table.go", "typ.Hasher(", "seededHash(typ, "},
	{"internal/runtime/maps/table.go", "maxTableCapacity = 1024", "maxTableCapacity = 8192"},

	// Hashes have 64 bits in WebAssembly too, so that maps have the same order.
	{"runtime/hash32.go", " || wasm", ""},
	{"runtime/hash64.go", "go:build amd64", "go:build wasm || amd64"},
	{"runtime/alg.go", "(1-goarch.IsWasm)*goarch.PtrSize + goarch.IsWasm*4", "goarch.PtrSize"},
	{"internal/runtime/maps/map.go", " && goarch.IsWasm == 0", ""},
}
