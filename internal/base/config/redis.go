package config

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// derived is a parameter of Redis that is not a setting here. Its value is fixed or computed from settings.
type derived struct {
	name string
	get  func(*Server) string
	set  func(c *Server, text string) error // nil: CONFIG SET refuses it
}

func derivedParameters() []derived {
	fixed := func(text string) func(*Server) string {
		return func(*Server) string { return text }
	}
	return []derived{
		{"appendonly", func(c *Server) string { return boolValue{new(!c.InMemory)}.redis() }, setAppendOnly},
		{"save", fixed(""), setSave},
		{"client-output-buffer-limit", func(c *Server) string {
			return fmt.Sprintf("normal %d 0 0 slave 0 0 0 pubsub %[1]d 0 0", c.OutputLimit)
		}, setOutputLimits},
		{"bind", func(c *Server) string { host, _, _ := net.SplitHostPort(c.Addr); return host }, nil},
		{"port", func(c *Server) string { _, port, _ := net.SplitHostPort(c.Addr); return port }, nil},
		{"databases", fixed(strconv.Itoa(database.Count)), nil},
		{"cluster-enabled", fixed("no"), nil},
		{"import-mode", fixed("no"), setImportMode},
	}
}

var errInMemory = errors.New("this node was started with in-memory, and cannot write to a disk")

// setAppendOnly accepts "no" without effect: a client cannot turn durability off.
func setAppendOnly(c *Server, text string) error {
	var on bool
	if err := (boolValue{&on}).Set(text); err != nil {
		return err
	}
	if on && c.InMemory {
		return errInMemory
	}
	return nil
}

// setSave accepts a schedule of snapshots without effect, because the log has every write.
func setSave(c *Server, text string) error {
	words := strings.Fields(text)
	switch {
	case len(words)%2 != 0 || slices.ContainsFunc(words, func(w string) bool { return !digits(w) }):
		return errors.New("needs pairs of seconds and changes")
	case len(words) > 0 && c.InMemory:
		return errInMemory
	}
	return nil
}

// setOutputLimits takes groups of a class, a hard limit, a soft limit and seconds. All clients have the same
// limit here, so it can only raise output-limit, to the largest hard limit of clients.
func setOutputLimits(c *Server, text string) error {
	words := strings.Fields(strings.ToLower(text))
	if len(words) == 0 || len(words)%4 != 0 {
		return errors.New("needs a class, a hard limit, a soft limit and seconds")
	}
	for group := range slices.Chunk(words, 4) {
		hard, err := ParseSize(group[1])
		switch {
		case err != nil:
			return err
		case group[0] == "normal", group[0] == "pubsub":
			c.OutputLimit = max(c.OutputLimit, hard)
		case group[0] != "replica" && group[0] != "slave":
			return fmt.Errorf("%q is not a class of clients", excerpt(group[0]))
		}
	}
	return nil
}

// setImportMode refuses to stop expiry: each replica decides by the time of an entry which keys have expired.
func setImportMode(_ *Server, text string) error {
	if !strings.EqualFold(text, "no") {
		return errors.New("keys always expire; vega-client follow copies a running server")
	}
	return nil
}

// SetParameter sets a setting or a parameter of Redis, by any name that CONFIG SET knows. It also sets those
// that cannot change while the server runs. An error wraps ErrUnknown, ErrFixed or a *ValueError.
func SetParameter(c *Server, name, text string) error {
	if s := Lookup(name); s != nil {
		return s.Set(c, text)
	}
	if IsTuning(name) {
		return nil
	}
	all := derivedParameters()
	i := slices.IndexFunc(all, func(d derived) bool { return d.name == name })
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

// CanChange reports whether CONFIG SET accepts a name, which is in lower case.
func CanChange(name string) bool {
	if s := Lookup(name); s != nil {
		return s.Runtime
	}
	settable := func(d derived) bool { return d.name == name && d.set != nil }
	return IsTuning(name) || slices.ContainsFunc(derivedParameters(), settable)
}

// tuningParameters adjust Redis's own data structures and algorithms, and have no meaning here. CONFIG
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
		{"stream-node-max-bytes", "4096"},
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
		{"stop-writes-on-bgsave-error", "no"},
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

// IsTuning reports whether a parameter of Redis is accepted without effect.
func IsTuning(name string) bool {
	return slices.ContainsFunc(tuningParameters(), func(p Pair) bool { return p.Name == name })
}

// Parameters returns the parameters of the table for CONFIG GET whose name match accepts: first every
// setting in its canonical form, then the Redis names with values in Redis's form.
func (t *Table[T]) Parameters(c *T, match func(name string) bool) []Pair {
	var own, redis []Pair
	for _, s := range t.Rows {
		if match(s.Name) && s.Redis != s.Name {
			own = append(own, Pair{s.Name, s.Get(c)})
		}
		if s.Redis != "" && match(s.Redis) {
			redis = append(redis, Pair{s.Redis, s.bind(c).redis()})
		}
	}
	return append(own, redis...)
}

// Parameters returns the parameters of a server for CONFIG GET whose name match accepts: first every
// setting in its canonical form, then the Redis names with values in Redis's form, then the derived
// parameters.
//
// The result can contain a password: requirepass, as in Redis.
func Parameters(c *Server, match func(name string) bool) []Pair {
	out := ServerTable().Parameters(c, match)
	for _, d := range derivedParameters() {
		if match(d.name) {
			out = append(out, Pair{d.name, d.get(c)})
		}
	}
	return append(out, slices.DeleteFunc(tuningParameters(), func(p Pair) bool { return !match(p.Name) })...)
}
