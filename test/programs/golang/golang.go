// Package golang contains the programs that test Go libraries against VegaDB. Each program uses a
// library's main features in the way that its documentation shows. See test/programs for how they
// are run.
package golang

import (
	"fmt"
	"os"
	"reflect"
	"runtime/debug"
	"strings"
)

// A Program tests one library. Run connects to addr and panics at the first wrong result. Checks is
// the description shown in the results table.
type Program struct {
	Module string // the library's module path
	Checks string
	Run    func(addr string)
}

// Programs holds all programs, keyed by name.
var Programs = map[string]Program{
	"asynq":             {"github.com/hibiken/asynq", "jobs: immediate, delayed, unique; statistics", asynqJobs},
	"centrifuge":        {"github.com/centrifugal/centrifuge", "two nodes share a channel's history and presence", centrifugeNodes},
	"gin-sessions":      {"github.com/gin-contrib/sessions", "a session's counter over HTTP", ginSessions},
	"go-redis":          {"github.com/redis/go-redis/v9", "strings, pipelines, SCAN, a channel", goRedis},
	"go-redis-cache":    {"github.com/go-redis/cache/v9", "a cache of structs", goRedisCache},
	"go-redis-cluster":  {"github.com/redis/go-redis/v9", "cluster client: 50 keys, a pipeline, a command to each leader", goRedisCluster},
	"go-redis-watch":    {"github.com/redis/go-redis/v9", "WATCH: 20 concurrent counters lose no update", goRedisWatch},
	"redigo":            {"github.com/gomodule/redigo", "strings, MULTI, a script", redigoClient},
	"redis-exporter":    {"github.com/oliver006/redis_exporter", "metrics for Prometheus", redisExporter},
	"redis-rate":        {"github.com/go-redis/redis_rate/v10", "5 of 8 requests pass a rate limit", redisRate},
	"redislock":         {"github.com/bsm/redislock", "a lock: owner, contention, refresh", redisLock},
	"redsync":           {"github.com/go-redsync/redsync/v4", "a lock: owner, contention, extension", redsyncLock},
	"rueidis":           {"github.com/redis/rueidis", "client-side caching: another client's write is seen", rueidisCache},
	"rueidis-cluster":   {"github.com/redis/rueidis", "cluster client: 50 keys", rueidisCluster},
	"scs":               {"github.com/alexedwards/scs/redisstore", "sessions: stored, found, deleted", scsSessions},
	"ulule-limiter":     {"github.com/ulule/limiter/v3", "2 of 3 requests pass a rate limit", ululeLimiter},
	"valkey-go":         {"github.com/valkey-io/valkey-go", "client-side caching: another client's write is seen", valkeyCache},
	"valkey-go-cluster": {"github.com/valkey-io/valkey-go", "cluster client: 50 keys", valkeyCluster},
	"watermill":         {"github.com/ThreeDotsLabs/watermill-redisstream", "messages over a stream with a consumer group", watermillStream},
}

// Run runs the named program and prints each step. It exits with code 1 if the program fails.
func Run(name, addr string) { report(func() { Programs[name].Run(addr) }) }

// report runs program and prints "PASS". If program panics, report prints "FAIL" with the reason
// and exits with code 1.
func report(program func()) {
	defer func() {
		if reason := recover(); reason != nil {
			fmt.Printf("FAIL after %q: %v\n", lastStep, reason)
			os.Exit(1)
		}
	}()
	program()
	fmt.Println("PASS")
}

// Version returns the version of a module that is linked into this binary.
func Version(module string) string {
	info, _ := debug.ReadBuildInfo()
	for _, m := range info.Deps {
		if m.Path == module {
			version := strings.TrimPrefix(m.Version, "v")
			// Truncate a pseudo-version after its date.
			return version[:min(len(version), len("0.0.0-20060102"))]
		}
	}
	return "unknown"
}

// lastStep is the name of the last comparison that passed. It can be global because each process
// runs only one program.
var lastStep = "start"

// equal panics unless got equals want. On success it prints the step's name.
func equal(name string, got, want any) {
	if !reflect.DeepEqual(got, want) {
		panic(fmt.Sprintf("%s: got %v, want %v", name, got, want))
	}
	lastStep = name
	fmt.Println("ok", name)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
