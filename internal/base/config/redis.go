package config

import (
	"net"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// derived is a parameter that Redis tools read with CONFIG GET, but that is not a setting here. Its value
// is fixed or computed from settings. CONFIG SET cannot change it.
type derived struct {
	name string
	get  func(*Server) string
}

func derivedParameters() []derived {
	fixed := func(text string) func(*Server) string {
		return func(*Server) string { return text }
	}
	return []derived{
		{"appendonly", func(c *Server) string {
			if c.InMemory {
				return "no"
			}
			return "yes"
		}},
		{"bind", func(c *Server) string { host, _, _ := net.SplitHostPort(c.Addr); return host }},
		{"port", func(c *Server) string { _, port, _ := net.SplitHostPort(c.Addr); return port }},
		{"databases", fixed(strconv.Itoa(database.Count))},
		{"save", fixed("")},
		{"latency-monitor-threshold", fixed("100")},
	}
}

// tuningParameters choose how Redis lays out and frees its memory, and have no meaning here. CONFIG
// SET accepts and ignores them, so that programs which tune their Redis can start. CONFIG GET
// returns the defaults, by which OBJECT ENCODING goes.
func tuningParameters() []Pair {
	all := []Pair{
		{"set-max-intset-entries", "512"},
		{"set-max-listpack-entries", "128"},
		{"set-max-listpack-value", "64"},
		{"list-compress-depth", "0"},
		{"stream-node-max-entries", "100"},
		{"hll-sparse-max-bytes", "3000"},
		{"sanitize-dump-payload", "yes"},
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

func isTuning(name string) bool {
	return slices.ContainsFunc(tuningParameters(), func(p Pair) bool { return p.Name == name })
}

func derivedValue(c *Server, name string) *string {
	for _, d := range derivedParameters() {
		if d.name == name {
			text := d.get(c)
			return &text
		}
	}
	return nil
}

// parameters returns the parameters of the table for CONFIG GET whose name match accepts: first every
// setting in its canonical form, then the Redis names with values in Redis's form.
func (t *Table[T]) parameters(c *T, match func(name string) bool) []Pair {
	var own, redis []Pair
	for _, s := range t.Rows {
		if match(s.Name) && s.Redis != s.Name {
			own = append(own, Pair{s.Name, s.Get(c)})
		}
		if s.Redis != "" && match(s.Redis) {
			redis = append(redis, Pair{s.Redis, s.RedisGet(c)})
		}
	}
	return append(own, redis...)
}

// Parameters returns the parameters of a server for CONFIG GET whose name match accepts: first every
// setting in its canonical form, then the Redis names with values in Redis's form, then the derived
// parameters.
//
// No setting contains a secret (passwords are in the users file, as hashes), so all can be shown.
func Parameters(c *Server, match func(name string) bool) []Pair {
	out := ServerTable().parameters(c, match)
	for _, d := range derivedParameters() {
		if match(d.name) {
			out = append(out, Pair{d.name, d.get(c)})
		}
	}
	return append(out, slices.DeleteFunc(tuningParameters(), func(p Pair) bool { return !match(p.Name) })...)
}
