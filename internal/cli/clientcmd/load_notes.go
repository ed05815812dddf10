package clientcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// This file holds what the load command tells the user, apart from errors.

// summarize prints the result of loading the file.
func (j *loadJob) summarize(took time.Duration) error {
	p := &j.progress
	n := p.Loaded.Load()
	fields := map[string]any{
		"file":     j.name,
		"format":   j.in.Format,
		"loaded":   n,
		"skipped":  p.Bad.Load(),
		"empty":    p.Empty.Load(),
		"expired":  p.Expired.Load(),
		"present":  p.Present.Load(),
		"repeated": p.Repeated.Load(),
		"unknown":  p.Unknown.Load(),
		"bytes":    p.Bytes.Load(),
	}
	head := fmt.Sprintf("loaded %s (%s)", countOf(n, "record"), status.ByteSize(p.Bytes.Load()))
	bad := "%s invalid"
	switch {
	case j.in.Format == loader.RESP:
		head = "ran " + countOf(n, "command")
		bad = "%s failed"
	case j.flags.dryRun:
		head = "stored nothing, but read " + countOf(n, "record")
		fields["loaded"] = 0
		fields["read"] = n
	}
	header := ""
	if table, ok := j.in.Reader.(*loader.TableReader); ok && table.HeaderLine > 0 {
		fields["header_line"] = table.HeaderLine
		header = fmt.Sprintf("; the header is line %d", table.HeaderLine)
		if table.Columns[0] == "" {
			header += "; the first column was left out, because it has no name"
		}
	}
	repeated := "%s overwrote an earlier record with the same key"
	if n > loader.MaxRememberedKeys {
		repeated = "at least " + repeated
	}
	return j.printSummary(fields, n, took, j.name+": "+head,
		header+countClause(p.Repeated.Load(), repeated)+
			countClause(p.Bad.Load(), bad)+countClause(p.Empty.Load(), "%s left out: no value")+
			countClause(p.Expired.Load(), "%s left out: expired")+
			countClause(p.Present.Load(), "%s left out: the keys exist")+
			countClause(p.Unknown.Load(), "%s more with an unknown outcome"))
}

// previewRecords is the number of records that a dry run shows.
const previewRecords = 10

// preview returns a Store that prints the first records instead of storing anything.
func (a *app) preview() loader.Store {
	shown := 0
	return func(_ context.Context, records []loader.Record, _ func(int, error)) error {
		for _, r := range records[:min(len(records), previewRecords-shown)] {
			shown++
			db, key := database.Split(r.Key)
			value := "string " + resp.Quote(r.Value)
			if r.Typed {
				value = loader.Describe(r.Value)
			}
			if a.json {
				writeJSON(a.Out, map[string]any{"db": db, "key": string(key), "value": value, "ttl_ms": r.TTL})
				continue
			}
			fmt.Fprintf(a.Out, "%s  %.1000s%s%s\n", resp.Quote(key), value,
				countClause(int64(db), "database %s"), countClause(r.TTL, "expires in %s ms"))
		}
		return nil
	}
}

// noteUnindexed reports the documents that search indexes have left out, for the indexes that can
// cover keys with the given prefix in the given databases. The note is optional, so a user who may not
// run the commands receives none.
func (a *app) noteUnindexed(ctx context.Context, databases map[int]bool, prefix string) {
	r, err := a.dial(ctx, a.timeout)
	if err != nil {
		return
	}
	defer r.close()
	overlaps := func(v resp.Value) bool {
		return strings.HasPrefix(prefix, string(v.Bulk)) || strings.HasPrefix(string(v.Bulk), prefix)
	}
	for _, db := range slices.Sorted(maps.Keys(databases)) {
		if _, err := r.conn.Do("SELECT", strconv.Itoa(db)); err != nil && db != a.conn.database {
			continue
		}
		names, _ := r.conn.Do("FT._LIST")
		for _, name := range names.Elements {
			info, _ := r.conn.Do("FT.INFO", string(name.Bulk))
			prefixes := info.Field("index_definition").Field("prefixes").Elements
			failures := info.Field("Index Errors")
			n := failures.Field("indexing failures").N
			if n > 0 && (len(prefixes) == 0 || slices.ContainsFunc(prefixes, overlaps)) {
				a.notef("warning: the search index %s leaves out %s, such as %s: %s", resp.Readable(name.Bulk),
					countOf(n, "document"), resp.Quote(failures.Field("last indexing error key").Bulk),
					resp.Readable(failures.Field("last indexing error").Bulk))
			}
		}
	}
}

// countEvictions returns a function that reports how many keys the cluster has evicted since this
// call. The number is unknown if a node does not respond.
func countEvictions(ctx context.Context, db *client.Client) func() (evicted int64, isKnown bool) {
	before, beforeErr := evictedKeys(ctx, db)
	return func() (int64, bool) {
		if beforeErr != nil {
			return 0, false
		}
		after, err := evictedKeys(ctx, db)
		return max(after-before, 0), err == nil
	}
}

// evictedKeys returns the number of keys that the cluster's nodes have evicted.
func evictedKeys(ctx context.Context, db *client.Client) (total int64, err error) {
	// The count is optional, so a node that is down must not delay the load for long.
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	topology, err := db.Topology(ctx)
	if err != nil {
		return 0, err
	}
	for _, node := range topology.Nodes {
		text, err := db.Stats(ctx, client.WithNode(node.ID))
		if err != nil {
			return 0, err
		}
		var facts stats.Facts
		if err := json.Unmarshal(text, &facts); err != nil {
			return 0, err
		}
		total += int64(facts.Node.Evicted)
	}
	return total, nil
}

// badLineReporter returns a callback that reports skipped lines, and goes quiet after the first
// few.
func (a *app) badLineReporter(line *statusLine, name string) func(error) {
	const maxShown = 20
	n := 0
	return func(err error) {
		n++
		switch {
		case n <= maxShown:
			line.notef("%s", a.errStyle().yellow("skipped ")+plainMessage(err))
		case n == maxShown+1:
			line.notef("%s", a.errStyle().yellow(fmt.Sprintf("%s: further invalid lines will be counted "+
				"but not printed",
				name)))
		}
	}
}
