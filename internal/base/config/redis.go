package config

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

// This file makes CONFIG GET and CONFIG SET work with the parameter names that Redis clients and
// tools expect. There are three kinds: aliases of VegaDB settings, derived parameters whose values
// are computed from the settings, and tuning parameters that are accepted but ignored. A parameter
// that decides what is stored, kept or deleted is never ignored. If VegaDB cannot change it, it is a
// derived parameter that accepts only the value in effect.

// derivedParameter describes a Redis parameter that has no corresponding VegaDB setting. CONFIG GET
// reports a value that is either constant or computed from the settings.
type derivedParameter struct {
	name string
	get  func(*Server) string
	set  func(c *Server, text string) error // nil if CONFIG SET rejects the parameter
}

func derivedParameters() []derivedParameter {
	fixed := func(text string) func(*Server) string {
		return func(*Server) string { return text }
	}
	return []derivedParameter{
		// Each row holds the name, the getter and the setter.
		{"appendonly", func(c *Server) string { return boolValue{new(!c.InMemory)}.redis() }, setAppendOnly},
		{"client-output-buffer-limit", func(c *Server) string {
			// Each client class is followed by its hard limit, soft limit and seconds, as in Redis.
			return fmt.Sprintf("normal %d 0 0 slave 0 0 0 pubsub %[1]d 0 0", c.OutputLimit)
		}, setOutputLimits},
		{"bind", func(c *Server) string { host, _, _ := net.SplitHostPort(c.Addr); return host }, nil},
		{"port", func(c *Server) string { plain, _ := c.RedisPorts(); return plain }, nil},
		{"tls-port", func(c *Server) string { _, secure := c.RedisPorts(); return secure }, nil},
		{"cluster-enabled", fixed("no"), nil},
		{"import-mode", fixed("no"), setImportMode},
		{"stop-writes-on-bgsave-error", fixed("no"), setStopWrites},
		streamBlockLimit("stream-node-max-entries", 100),
		streamBlockLimit("stream-node-max-bytes", 4096),
	}
}

// RedisPorts returns the values of Redis's port and tls-port settings that describe this server. A
// port that does not exist is "0".
func (c *Server) RedisPorts() (plain, secure string) {
	_, port, _ := net.SplitHostPort(c.Addr)
	switch {
	case c.TLSAddr != "":
		_, secure, _ = net.SplitHostPort(c.TLSAddr)
		return port, secure
	case c.TLSOptional:
		return port, port
	case c.AddrRequiresTLS():
		return "0", port
	}
	return port, "0"
}

// ErrInMemory is the reason for rejecting a setting that needs a disk.
var ErrInMemory = errors.New("this node was started with in-memory and cannot write to disk")

// ErrDurable is returned for an attempt to turn off the log of a node that has one.
var ErrDurable = errors.New("unsupported value: this node logs every write to disk unless it is " +
	"started with in-memory")

// setAppendOnly handles CONFIG SET appendonly. It accepts only the value in effect, because a node
// cannot start or stop its log while it runs.
func setAppendOnly(c *Server, text string) error {
	var on bool
	if err := (boolValue{&on}).Set(text); err != nil {
		return err
	}
	switch {
	case on && c.InMemory:
		return ErrInMemory
	case !on && !c.InMemory:
		return ErrDurable
	}
	return nil
}

// streamBlockLimit describes a limit on the blocks of a Redis stream. Approximate trimming deletes
// whole blocks, so the limit decides which entries are kept. All replicas must delete the same
// entries, so VegaDB supports only Redis's default, limit.
func streamBlockLimit(name string, limit int64) derivedParameter {
	get := func(*Server) string { return fmt.Sprint(limit) }
	set := func(_ *Server, text string) error {
		if n, err := ParseSize(text); err != nil || n != limit {
			return fmt.Errorf("unsupported value: trimming with ~ always assumes %d; to control which "+
				"entries are kept, trim without ~", limit)
		}
		return nil
	}
	return derivedParameter{name, get, set}
}

// setOutputLimits handles CONFIG SET client-output-buffer-limit, whose value consists of groups of
// a client class, a hard limit, a soft limit and a number of seconds. VegaDB applies one limit to
// all clients, so the only effect is to raise output-limit to the largest hard limit given for
// normal or pubsub clients.
func setOutputLimits(c *Server, text string) error {
	words := strings.Fields(strings.ToLower(text))
	if len(words) == 0 || len(words)%4 != 0 {
		return errors.New("must be groups of a client class, a hard limit, a soft limit and seconds")
	}
	for group := range slices.Chunk(words, 4) {
		hard, err := ParseSize(group[1])
		switch {
		case err != nil:
			return err
		case group[0] == "normal", group[0] == "pubsub":
			c.OutputLimit = max(c.OutputLimit, hard)
		case group[0] != "replica" && group[0] != "slave":
			return fmt.Errorf("%q is not a client class", excerpt(group[0]))
		}
	}
	return nil
}

// setImportMode handles CONFIG SET import-mode, and accepts only "no". Import mode would suspend
// expiration, which is not possible because each replica uses the time in the log entry to decide
// which keys have expired.
func setImportMode(_ *Server, text string) error {
	if !strings.EqualFold(text, "no") {
		return errors.New("key expiration cannot be suspended; to copy a running server, use vega-client follow")
	}
	return nil
}

// setStopWrites handles CONFIG SET stop-writes-on-bgsave-error, and accepts only "no". Redis stops
// because its snapshot may be the only copy on disk. A durable node has its log, and stops when it
// cannot write the log.
func setStopWrites(_ *Server, text string) error {
	if !strings.EqualFold(text, "no") {
		return errors.New("unsupported value: a failed save never stops writes, because a durable node " +
			"logs every write; monitor rdb_last_bgsave_status instead")
	}
	return nil
}

// SetParameter sets a setting or Redis parameter in c, by any name that CONFIG SET recognizes.
// Unlike Live.Set, it also accepts settings that cannot be changed at run time. Any error wraps
// ErrUnknown, ErrFixed or a *ValueError.
func SetParameter(c *Server, name, text string) error {
	if s := Lookup(name); s != nil {
		return s.Set(c, text)
	}
	if IsTuning(name) {
		return nil
	}
	all := derivedParameters()
	i := slices.IndexFunc(all, func(d derivedParameter) bool { return d.name == name })
	switch {
	case i < 0:
		return fmt.Errorf("%s: %w", name, ErrUnknown)
	case all[i].set == nil:
		return fmt.Errorf("%s: %w", name, ErrFixed)
	}
	if err := all[i].set(c, text); err != nil {
		return &ValueError{Setting: name, Err: err}
	}
	return nil
}

// CanChange reports whether CONFIG SET accepts name, which must be in lower case.
func CanChange(name string) bool {
	if s := Lookup(name); s != nil {
		return s.Runtime
	}
	settable := func(d derivedParameter) bool { return d.name == name && d.set != nil }
	return IsTuning(name) || slices.ContainsFunc(derivedParameters(), settable)
}

// tuningParameters returns the parameters that tune Redis's internal data structures and
// algorithms, which do not apply to VegaDB. CONFIG SET accepts and ignores them, so that
// applications that tune Redis at startup still work. CONFIG GET always returns the values listed
// here, which are also the thresholds that OBJECT ENCODING uses.
func tuningParameters() []Pair {
	all := []Pair{
		{"set-max-intset-entries", "512"},
		{"set-max-listpack-entries", "128"},
		{"set-max-listpack-value", "64"},
		{"list-compress-depth", "0"},
		{"hll-sparse-max-bytes", "3000"},
		{"sanitize-dump-payload", "yes"},
		{"maxmemory-samples", "5"},
		{"lfu-log-factor", "10"},
		{"lfu-decay-time", "1"},
		{"active-expire-effort", "1"},
		{"activedefrag", "no"},
		{"activerehashing", "yes"},
		{"hz", "10"},
		{"dynamic-hz", "yes"},
		{"latency-monitor-threshold", "100"},
		{"latency-tracking", "yes"},
		{"tracking-table-max-keys", "0"},
		{"auto-aof-rewrite-percentage", "100"},
		{"auto-aof-rewrite-min-size", "67108864"},
	}
	for _, layout := range []string{"listpack", "ziplist"} {
		all = append(all, Pair{"list-max-" + layout + "-size", "-2"},
			Pair{"hash-max-" + layout + "-entries", "512"}, Pair{"hash-max-" + layout + "-value", "64"},
			Pair{"zset-max-" + layout + "-entries", "128"}, Pair{"zset-max-" + layout + "-value", "64"})
	}
	for _, when := range []string{"eviction", "expire", "server-del", "user-del", "user-flush"} {
		all = append(all, Pair{"lazyfree-lazy-" + when, "yes"})
	}
	return all
}

// IsTuning reports whether name is a Redis tuning parameter, which is accepted but has no effect.
func IsTuning(name string) bool {
	return slices.ContainsFunc(tuningParameters(), func(p Pair) bool { return p.Name == name })
}

// Parameters returns the CONFIG GET results for the names accepted by match. The settings come
// first, under their own names and in canonical form, followed by their Redis aliases with values
// formatted as in Redis.
func (t *Table[T]) Parameters(c *T, match func(name string) bool) []Pair {
	var own, redis []Pair
	for _, s := range t.Rows {
		// A setting that has the same name in Redis is listed only once, in Redis's format.
		if match(s.Name) && s.Redis != s.Name {
			own = append(own, Pair{s.Name, s.Get(c)})
		}
		if s.Redis != "" && match(s.Redis) {
			redis = append(redis, Pair{s.Redis, s.bind(c).redis()})
		}
	}
	return append(own, redis...)
}

// Parameters is like Table.Parameters for a server's settings, but also includes the derived and
// tuning parameters that exist only for Redis compatibility.
//
// As in Redis, the result may include the password in requirepass.
func Parameters(c *Server, match func(name string) bool) []Pair {
	// A dictionary enables compression. Report that from a copy, so that CONFIG REWRITE does not add
	// a setting that would outlive the dictionary.
	effective := *c
	effective.Compression = c.Compression || c.Dictionary != ""
	out := ServerTable().Parameters(&effective, match)
	for _, d := range derivedParameters() {
		if match(d.name) {
			out = append(out, Pair{d.name, d.get(c)})
		}
	}
	return append(out, slices.DeleteFunc(tuningParameters(), func(p Pair) bool { return !match(p.Name) })...)
}
