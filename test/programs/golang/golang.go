// Package golang has the Go programs: each does the main job of a library as that library's
// documentation shows it.
package golang

import (
	"fmt"
	"os"
	"reflect"
	"runtime/debug"
	"strings"
)

// Program is one program. It connects to addr and panics at the first result that is wrong.
type Program struct {
	Module string // the library's module path
	Checks string
	Run    func(addr string)
}

// Programs are the programs by name.
var Programs = map[string]Program{
	"asynq":             {"github.com/hibiken/asynq", "jobs: at once, later, unique; statistics", asynqJobs},
	"centrifuge":        {"github.com/centrifugal/centrifuge", "two nodes share a channel's history and presence", centrifugeNodes},
	"gin-sessions":      {"github.com/gin-contrib/sessions", "a session's counter over HTTP", ginSessions},
	"go-redis":          {"github.com/redis/go-redis/v9", "strings, pipelines, SCAN, a channel", goRedis},
	"go-redis-cache":    {"github.com/go-redis/cache/v9", "a cache of structs", goRedisCache},
	"go-redis-cluster":  {"github.com/redis/go-redis/v9", "cluster client: 50 keys, a pipeline, a command to each leader", goRedisCluster},
	"go-redis-watch":    {"github.com/redis/go-redis/v9", "WATCH: 20 concurrent counters lose no update", goRedisWatch},
	"redigo":            {"github.com/gomodule/redigo", "strings, MULTI, a script", redigoClient},
	"redis-exporter":    {"github.com/oliver006/redis_exporter", "metrics for Prometheus", redisExporter},
	"redis-rate":        {"github.com/go-redis/redis_rate/v10", "5 of 8 requests pass a rate limit", redisRate},
	"redislock":         {"github.com/bsm/redislock", "a lock: owner, refusal, refresh", redisLock},
	"redsync":           {"github.com/go-redsync/redsync/v4", "a lock: owner, refusal, extension", redsyncLock},
	"rueidis":           {"github.com/redis/rueidis", "client-side caching: another client's write is seen", rueidisCache},
	"rueidis-cluster":   {"github.com/redis/rueidis", "cluster client: 50 keys", rueidisCluster},
	"scs":               {"github.com/alexedwards/scs/redisstore", "sessions: stored, found, deleted", scsSessions},
	"ulule-limiter":     {"github.com/ulule/limiter/v3", "2 of 3 requests pass a rate limit", ululeLimiter},
	"valkey-go":         {"github.com/valkey-io/valkey-go", "client-side caching: another client's write is seen", valkeyCache},
	"valkey-go-cluster": {"github.com/valkey-io/valkey-go", "cluster client: 50 keys", valkeyCluster},
	"watermill":         {"github.com/ThreeDotsLabs/watermill-redisstream", "messages over a stream with a consumer group", watermillStream},
}

// Run runs a program, prints its steps, and exits with 1 if it fails.
func Run(name, addr string) { report(func() { Programs[name].Run(addr) }) }

func report(program func()) {
	defer func() {
		if why := recover(); why != nil {
			fmt.Printf("FAIL after %q: %v\n", lastStep, why)
			os.Exit(1)
		}
	}()
	program()
	fmt.Println("PASS")
}

// Version is the version of a module in this program.
func Version(module string) string {
	info, _ := debug.ReadBuildInfo()
	for _, m := range info.Deps {
		if m.Path == module {
			version := strings.TrimPrefix(m.Version, "v")
			return version[:min(len(version), len("0.0.0-20060102"))] // of a commit: its date
		}
	}
	return "unknown"
}

// lastStep is the name of the last comparison that has passed. A process runs only one program.
var lastStep = "start"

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
