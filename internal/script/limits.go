package script

import (
	"runtime"
)

// DefaultMaxMemory limits one script of a server: its Lua values and its reply. Input.Elsewhere adjusts it.
// Valkey's test of cmsgpack keeps about 70 MiB in gopher-lua's tables.
const DefaultMaxMemory = 80 << 20

// CodeBytes returns the limit of a server's script cache, and that of its function libraries, for the
// setting buffer-limit.
func CodeBytes(bufferLimit int64) int { return int(min(64<<20, bufferLimit/8)) }

// Concurrency returns how many slow scripts a server runs at the same time.
func Concurrency() int { return max(4, 2*runtime.GOMAXPROCS(0)) }
