package script

import (
	"runtime"
)

// This file defines the limits that a server uses when it configures an Engine.

// DefaultMaxMemory is the memory limit that a server applies to each script. It covers the script's
// Lua values and its reply, adjusted by Input.ExternalBytes. The limit must accommodate Valkey's
// cmsgpack test, which retains about 70 MiB in gopher-lua's tables.
const DefaultMaxMemory = 80 << 20

// CodeBytes returns the size limit for Lua code, which is one eighth of the buffer-limit setting
// but at most 64 MiB. A server applies this limit both to its script cache and to its function
// libraries.
func CodeBytes(bufferLimit int64) int { return int(min(64<<20, bufferLimit/8)) }

// Concurrency returns the maximum number of slow scripts that a server runs concurrently.
func Concurrency() int { return max(4, 2*runtime.GOMAXPROCS(0)) }
