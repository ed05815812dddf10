package survey

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// A Report describes what to expect when migrating a Redis-compatible server to VegaDB. It is the
// result of Take.
type Report struct {
	Program string `json:"program"` // server name and version
	Keys    int64  `json:"keys"`    // -1 if the server does not count its keys
	// Memory is the number of bytes that the server uses for its data. Needed is the estimated
	// number of bytes that VegaDB will need on each node that holds all of the data.
	Memory int64 `json:"memory"`
	Needed int64 `json:"needed"`
	// Sampled is the number of keys on which Needed, Copying and Types are based.
	Sampled int           `json:"sampled"`
	Copying time.Duration `json:"copying_ns"` // rough duration of the first copy
	Types   []Type        `json:"types"`
	// Missing lists what will not work, Differs lists what deserves attention, and Works lists the
	// checks that passed.
	Missing []string `json:"missing"`
	Differs []string `json:"differs"`
	Works   []string `json:"works"`
}

// Type summarizes the sampled keys that have the same type and encoding.
type Type struct {
	Name, Encoding string
	Keys           int
	Largest        int    // size of the largest DUMP payload, in bytes
	LargestKey     string // key of the largest value
}

// survey holds the state of one call to Take.
type survey struct {
	c         *redis.Conn
	info      map[string]string
	largestDB int   // the database with the most keys
	usedDBs   []int // the databases that have keys, in ascending order
	report    Report
}

// Options configures Take.
type Options struct {
	Sample int // number of random keys used to estimate memory and time
	// MaxValueBytes is VegaDB's max-value-bytes setting. Take checks every key against this limit,
	// and checks that its type is supported. Zero skips both checks.
	MaxValueBytes int64
}

// Take inspects a running server, without writing to it, and reports how well it will migrate to
// VegaDB. A check that fails, for example because of a missing permission, is listed in
// Report.Differs as "not checked".
func Take(ctx context.Context, server redis.Server, o Options) (*Report, error) {
	c, err := server.Dial(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	s := &survey{c: c, info: map[string]string{}}
	for _, section := range []string{
		"server", "clients", "memory", "keyspace", "replication", "cluster", "commandstats",
	} {
		reply, err := c.Do("INFO", section)
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(reply.Bulk)) {
			if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
				s.info[name] = value
			}
		}
	}
	r := &s.report
	r.Program = "Redis " + s.info["redis_version"]
	for _, name := range []string{"Valkey", "Kvrocks"} {
		if v := s.info[strings.ToLower(name)+"_version"]; v != "" {
			r.Program = name + " " + v
		}
	}
	r.Memory = s.infoInt("used_memory_dataset")
	s.databases()
	if err := c.CheckFollowable(); redis.IsPermanent(err) {
		s.reportMissing("the server cannot be followed: %v; see docs/migrate.md for what follow requires, and "+
			"for how to load a snapshot instead", err)
	}
	used := s.checkCommands()
	s.checkRole()
	// The server cannot tell whether its files are being copied, so always warn.
	s.reportDiffers("a backup job that copies dump.rdb without sending SAVE or BGSAVE, or that copies " +
		"append-only files, will get old data: see docs/replace-redis.md#backup-jobs")
	keys := func() error { return s.checkAllKeys(o.MaxValueBytes) }
	options := func() error { return s.checkOptions(used) }
	for _, check := range []func() error{
		keys, options, s.checkRenamed, s.checkModules, s.checkFunctions, s.checkUsers, s.checkSettings,
	} {
		if err := check(); err != nil {
			r.Differs = append(r.Differs, "not checked: "+err.Error())
		}
	}
	slices.Sort(r.Differs)
	return r, s.sample(ctx, o.Sample)
}

// infoInt returns a numeric field of the server's INFO reply.
func (s *survey) infoInt(name string) int64 {
	n, _ := strconv.ParseInt(s.info[name], 10, 64) // 0 if the server does not report it
	return n
}

func (s *survey) reportMissing(format string, args ...any) {
	s.report.Missing = append(s.report.Missing, fmt.Sprintf(format, args...))
}

func (s *survey) reportDiffers(format string, args ...any) {
	s.report.Differs = append(s.report.Differs, fmt.Sprintf(format, args...))
}

func (s *survey) reportWorks(format string, args ...any) {
	s.report.Works = append(s.report.Works, fmt.Sprintf(format, args...))
}

// databases counts the keys in all databases, and reports whether VegaDB needs more databases.
func (s *survey) databases() {
	maxKeys := int64(0)
	for name, value := range s.info {
		db, err := strconv.Atoi(strings.TrimPrefix(name, "db"))
		if err != nil || !strings.HasPrefix(name, "db") {
			continue
		}
		digits, _, _ := strings.Cut(strings.TrimPrefix(value, "keys="), ",")
		keys, _ := strconv.ParseInt(digits, 10, 64)
		s.report.Keys += keys
		if keys > maxKeys {
			maxKeys = keys
			s.largestDB = db
		}
		s.usedDBs = append(s.usedDBs, db)
	}
	slices.Sort(s.usedDBs)
	used := len(s.usedDBs)
	if used > 0 && s.usedDBs[used-1] >= database.Low {
		s.reportMissing("%v", database.CheckNumber(s.usedDBs[used-1], database.Low))
	}
	// Kvrocks counts its keys only on request, and reports zero or a stale count until then.
	key, _ := s.c.Do("RANDOMKEY")
	hasKeys := key.Kind == '$' && !key.Null
	if s.info["kvrocks_version"] != "" || (s.report.Keys == 0 && hasKeys) {
		s.report.Keys = -1
	}
	if used > 1 {
		s.reportWorks("%d databases; the Redis Cluster port serves only the first", used)
	}
}

// checkRole warns if the server is a replica, because the switch-over to VegaDB must then connect
// to its primary.
func (s *survey) checkRole() {
	if s.info["role"] == "slave" {
		s.reportDiffers("this is a replica: the switch-over must reach its primary %s:%s with the same user",
			s.info["master_host"], s.info["master_port"])
	}
}

// checkModules reports the loaded modules that VegaDB does not fully support.
func (s *survey) checkModules() error {
	modules, err := s.c.Modules()
	if err != nil {
		return fmt.Errorf("modules and their arguments (%w)", err)
	}
	for name := range modules {
		switch name {
		case "ReJSON", "bf":
		case "search":
			s.reportDiffers("search indexes are not copied, so recreate them in VegaDB with FT.CREATE; some FT.* " +
				"commands are not supported")
		default:
			s.reportDiffers("VegaDB does not support the module %s; this matters only if you use its "+
				"commands or values", name)
		}
	}
	return nil
}

func (s *survey) checkFunctions() error {
	if n := s.infoInt("number_of_cached_scripts"); n > 0 {
		s.reportWorks("%d scripts (EVAL)", n)
	}
	reply, err := s.c.Do("FUNCTION", "LIST")
	if err != nil {
		return nil // the server predates Redis 7
	}
	if n := len(reply.Elements); n > 0 {
		s.reportWorks("functions (libraries: %d)", n)
	}
	return nil
}

func (s *survey) checkUsers() error {
	reply, err := s.c.Do("ACL", "LIST")
	if err != nil {
		return fmt.Errorf("users (%w)", err)
	}
	if n := len(reply.Elements); n > 1 {
		s.reportDiffers("%d users: they are not copied, but vega-server config --from converts them along with "+
			"the configuration", n)
	}
	return nil
}

// checkSettings reports the settings that have a different name or meaning in VegaDB.
func (s *survey) checkSettings() error {
	for name, check := range map[string]func(value string){
		"maxmemory-policy": func(value string) {
			if value != "noeviction" {
				s.reportDiffers("keys are evicted (%s): set eviction and memory-limit", value)
			}
		},
		"notify-keyspace-events": func(value string) {
			if value != "" {
				s.reportDiffers("keyspace notifications are on: set keyspace-events to %s", value)
			}
		},
		"appendonly": func(value string) {
			if value != "yes" {
				s.reportDiffers("the old server keeps snapshots only. VegaDB syncs each write to disk before " +
					"acknowledging it; fsync everysec or never is faster")
			}
		},
	} {
		value, err := s.c.Setting(name)
		if err != nil {
			return fmt.Errorf("settings, including the Bloom filter defaults (%w)", err)
		}
		check(value)
	}
	return nil
}
