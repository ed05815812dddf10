package seeded

// An edit inserts a statement at the start of a function in Go's standard library. The inserted
// statements call functions defined in _runtime/seeded.go.
type edit struct {
	file      string // relative to GOROOT/src
	function  string // if empty, statement is a declaration to append to the file
	statement string
}

var edits = []edit{
	// Derive all random numbers from the seed.
	{"runtime/rand.go", "randinit", "seededInit()"},
	{"runtime/rand.go", "mrandinit", "return"},
	{"runtime/rand.go", "bootstrapRand", "return seededNext(&seeded.cheap)"},
	{"runtime/rand.go", "rand", "return seeded.maps"},
	{"runtime/rand.go", "cheaprand", "return uint32(seededNext(&seeded.cheap))"},
	{"runtime/select.go", "selectgo", "seeded.cheap = seededNext(&seeded.order)"},
	{"runtime/vgetrandom_linux.go", "vgetrandom", "return seededFill(p), true"},
	{"crypto/internal/sysrand/rand_wasip1.go", "", "//go:linkname seededFill runtime.seededFill\nfunc seededFill([]byte) int"},
	{"crypto/internal/sysrand/rand_wasip1.go", "read", "seededFill(b); return nil"},

	// Make the initial values of a package's variables independent of the other packages in the
	// program, and make hashes independent of the CPU.
	{"runtime/proc.go", "doInit1", "seededStreams(0); defer seededStreams(seeded.seed)"},
	{"runtime/alg.go", "alginit", "seededHashes(); return"},
	{"runtime/alg.go", "trimHash", "return h"},
	// Pointer keys all have the same hash, so splitting their table would never separate them. Fail
	// instead of splitting forever.
	{"internal/runtime/maps/table.go", "split", `if t.localDepth > 20 { fatal("a seeded program has a map with more than 7,000 pointers as keys") }`},

	// Place memory mappings at fixed addresses instead of letting the kernel choose.
	{"syscall/syscall_linux.go", "", "var seededAddress uintptr = 1 << 45"},
	// After each mapping, the next address advances by its length (a2), rounded up past the next 2
	// MiB boundary.
	{"syscall/syscall_linux.go", "Syscall6", "if trap == SYS_MMAP && a1 == 0 { a1 = seededAddress; seededAddress += (a2 + 1<<21) &^ (1<<21 - 1) }"},

	// Run all goroutines on a single thread, one at a time, and never preempt a running goroutine.
	{"runtime/os_linux.go", "getCPUCount", "return 1"},
	{"runtime/debug.go", "GOMAXPROCS", "n = 0"},
	{"runtime/proc.go", "newm", `if pp == nil { return }; throw("a seeded program has only one thread")`},
	{"runtime/proc.go", "LockOSThread", "return"},
	{"runtime/proc.go", "lockOSThread", "return"},
	{"runtime/proc.go", "UnlockOSThread", "return"},
	{"runtime/proc.go", "unlockOSThread", "return"},
	{"os/signal/signal.go", "Notify", "return"},

	// Keep all runnable goroutines in a single queue, and let the seed choose which one runs next.
	{"runtime/proc.go", "findRunnable", "getg().m.p.ptr().schedtick = 1"},
	// Disable the runnext slot, which would let a goroutine bypass the queue.
	{"runtime/proc.go", "runqput", "next = false"},
	{"runtime/proc.go", "runqget", "seededPick(pp)"},
	{"runtime/proc.go", "stealWork", "return nil, false, now, 0, false"},

	// Run each garbage collection to completion while the goroutine that triggered it is suspended.
	{"runtime/mgc.go", "gcenable", "defer gcBgMarkStartWorkers()"},
	{"runtime/mgcscavenge.go", "bgscavenge", "c <- 1; gopark(nil, nil, waitReasonZero, traceBlockForever, 1)"},
	{"runtime/mgc.go", "clearpools", "seededCollect()"},
	{"sync/pool.go", "poolCleanup", "return"},
	{"runtime/mfinal.go", "wakefing", "if seeded.interrupted == 0 { return nil }"},
	{"runtime/mcleanup.go", "needsWake", "if seeded.interrupted == 0 { return false }"},
	{"runtime/proc.go", "schedEnableUser", "if !enable { seeded.interrupted.set(getg().m.curg) }"},
	{"runtime/time.go", "check", "if seeded.interrupted != 0 { return now, 0, false }"},

	// Advance the clock only when the program is idle or switches to another goroutine.
	{"runtime/time_fake.go", "time_now", "seededClock()"},
	{"runtime/time.go", "time_runtimeNano", "seededClock()"},
	{"runtime/lock_futex.go", "beforeIdle", "return nil, seededIdle()"},
	{"runtime/lock_wasip1.go", "beforeIdle", "return nil, seededIdle()"},
	// With faketime, Go normally adds a playback header to each write to stdout or stderr. Omit it.
	{"runtime/time_fake.go", "write", "return write1(fd, p, n)"},

	// Fire timers with the same deadline in the order in which they were created. Otherwise the
	// order would depend on the layout of the timer heap, which is not deterministic because select
	// inserts timers in address order.
	{"runtime/time.go", "init", "seeded.timers++; t.rand = seeded.timers"},

	// Run time.AfterFunc callbacks on the Machine that created the timer.
	{"runtime/time.go", "newTimer", "f, arg = seededOwned(f, arg)"},

	// Give the program a constant environment.
	{"runtime/proc.go", "getGodebugEarly", `return "asyncpreemptoff=1,gcstoptheworld=2", true`},
	{"runtime/runtime1.go", "goenvs_unix", "envs = seededEnvironment(); return"},
	{"os/exec.go", "Getpid", "return 1"},
	{"os/sys_linux.go", "hostname", `return "seeded", nil`},
	{"os/sys_bsd.go", "hostname", `return "seeded", nil`}, // also used by WebAssembly

	// Use the same error messages in WebAssembly as on Linux. The messages affect the run because
	// programs log them and send them to each other.
	{"syscall/syscall_wasip1.go", "Error", `if e == EIO { return "input/output error" }; ` +
		`if int(e) < len(errorstr) && errorstr[e] != "" { return string(errorstr[e][0]|0x20) + errorstr[e][1:] }`},
}

// A replacement substitutes new for every occurrence of old in a file.
type replacement struct{ file, old, new string }

var replacements = []replacement{
	// Redirect all other callers of runtime.rand, so that only maps use it.
	{"math/rand/rand.go", " runtime.rand\n", " runtime.seededRand\n"},
	{"math/rand/v2/rand.go", " runtime.rand\n", " runtime.seededRand\n"},
	{"hash/maphash/maphash_runtime.go", " runtime.rand\n", " runtime.seededRand\n"},
	{"os/tempfile.go", " runtime.rand\n", " runtime.seededRand\n"},
	{"crypto/internal/sysrand/rand_wasip1.go", `import "syscall"`, `import ("syscall"; _ "unsafe")`},

	// Make map iteration order independent of memory addresses. All pointer keys get the same hash,
	// and keys with the same hash must fit in a single table, so the maximum table size is raised
	// as well.
	{"internal/runtime/maps/map.go", "typ.Hasher(", "seededHash(typ, "},
	{"internal/runtime/maps/runtime.go", "typ.Hasher(", "seededHash(typ, "},
	{"internal/runtime/maps/runtime_fast32.go", "typ.Hasher(", "seededHash(typ, "},
	{"internal/runtime/maps/runtime_fast64.go", "typ.Hasher(", "seededHash(typ, "},
	{"internal/runtime/maps/table.go", "typ.Hasher(", "seededHash(typ, "},
	{"internal/runtime/maps/table.go", "maxTableCapacity = 1024", "maxTableCapacity = 8192"},

	// Use 64-bit hashes in WebAssembly too, so that maps are iterated in the same order as on
	// Linux.
	{"runtime/hash32.go", " || wasm", ""},
	{"runtime/hash64.go", "go:build amd64", "go:build wasm || amd64"},
	{"runtime/alg.go", "(1-goarch.IsWasm)*goarch.PtrSize + goarch.IsWasm*4", "goarch.PtrSize"},
	{"internal/runtime/maps/map.go", " && goarch.IsWasm == 0", ""},
}
