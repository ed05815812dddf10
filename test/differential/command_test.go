//go:build redis

package differential

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/realredis"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file compares the command metadata that VegaDB reports (COMMAND INFO and COMMAND
// GETKEYSANDFLAGS) with that of a real Redis server.

// infoDifferences lists the allowed differences in COMMAND INFO replies. For commands whose names
// begin with one of the prefixes, the given words (command flags) are ignored, for the reason in
// the last column. Subcommands are named as in "client|list", so the first row ignores the flag
// noscript for every SLOWLOG subcommand, among others.
var infoDifferences = []struct{ prefixes, words, why string }{
	{"slowlog| cluster| asking readonly readwrite swapdb migrate memory|purge", "noscript", "scripts cannot call them"},
	{"auth hello monitor replconf client|tracking client|caching client|reply acl|load acl|save acl|setuser acl|deluser",
		"no_multi", "they would have to affect later commands in the transaction"},
	{"swapdb migrate function| cluster|countkeysinslot cluster|getkeysinslot cluster|slot-stats",
		"no_multi", "they cannot be part of a commit"},
	{"cluster| watch", "loading", "they wait until the data is loaded"},
	{"acl| client| config| slowlog| latency| monitor lastsave replconf shutdown",
		"loading", "administrative commands wait until the stored users are loaded"},
	{"subscribe psubscribe ssubscribe", "denyoom", "buffer-limit bounds subscriptions"},
	{"restore-asking", "asking", "VegaDB never sends ASK"},
}

// mayDiffer reports whether infoDifferences allows word to differ for the named command.
func mayDiffer(name, word string) bool {
	for _, d := range infoDifferences {
		begins := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
		if slices.ContainsFunc(strings.Fields(d.prefixes), begins) && slices.Contains(strings.Fields(d.words), word) {
			return true
		}
	}
	return false
}

// values returns the first n values in a reply, with nested arrays flattened, and the rest of the
// reply.
func values(reply []byte, n int64) (words []string, rest []byte) {
	for ; n > 0; n-- {
		var r resp.Reply
		r, reply, _ = resp.CutReply(reply)
		// An array header adds its elements to the number of values that remain to be read.
		n += int64(r.Following())
		switch {
		case r.Kind == ':':
			words = append(words, fmt.Sprint(r.N))
		case r.Kind != '*':
			words = append(words, string(r.Bulk))
		}
	}
	return words, reply
}

// info returns the flattened COMMAND INFO reply for a command, without its subcommands and
// human-readable notes. It returns nil if the server does not support the command.
func info(c *resptest.Client, name string) []string {
	const fields = 9 // name, arity, flags, three key positions, categories, tips, key specifications
	// Skip the header of the outer array, which has one entry for the requested command.
	_, reply, _ := resp.CutReply([]byte(c.Do("COMMAND", "INFO", name)))
	entry, reply, _ := resp.CutReply(reply)
	if entry.Null {
		return nil
	}
	words, _ := values(reply, fields)
	for slices.Contains(words, "notes") {
		at := slices.Index(words, "notes")
		// Delete the field name and the text that follows it.
		words = slices.Delete(words, at, at+2)
	}
	return slices.DeleteFunc(words, func(word string) bool { return mayDiffer(name, word) })
}

func dialBoth(t *testing.T) (redis, vega *resptest.Client) {
	return resptest.Dial(t, realredis.Start(t)), resptest.Dial(t, vegadbtest.Start(t).Addr())
}

func TestCommandInfo_MatchesRedisForEveryCommand(t *testing.T) {
	redis, vega := dialBoth(t)
	names, _ := values([]byte(vega.Do("COMMAND", "LIST")), 1)
	compared := 0
	for _, name := range names {
		want := info(redis, name)
		got := info(vega, name)
		if want == nil {
			continue
		}
		compared++
		if !slices.Equal(got, want) {
			t.Errorf("COMMAND INFO %s differs\nVegaDB: %s\nRedis:  %s", name, got, want)
		}
	}
	t.Logf("%d of %d commands and subcommands compared", compared, len(names))
	if compared < 300 || !slices.Contains(names, "client|list") {
		t.Errorf("COMMAND LIST is incomplete: compared %d commands, want at least 300, "+
			"including client|list",
			compared)
	}
}

func TestCommandGetKeysAndFlags_MatchesRedis(t *testing.T) {
	redis, vega := dialBoth(t)
	g := readGrammar(t)
	reported := map[string]bool{}
	compared := 0
	for seed := range uint64(300) {
		for _, step := range g.sequence(seed+1, "") {
			name := strings.ToLower(step.args[0])
			request := append([]string{"COMMAND", "GETKEYSANDFLAGS"}, step.args...)
			want := redis.Do(request)
			// Skip invalid requests, because the servers may disagree on which of their arguments
			// are keys.
			if reported[name] || want[0] == '-' || redis.Do(step.args)[0] == '-' {
				continue
			}
			compared++
			ignored := func(word string) bool { return mayDiffer(name, word) }
			wantWords, _ := values([]byte(want), 1)
			got, _ := values([]byte(vega.Do(request)), 1)
			if !slices.Equal(slices.DeleteFunc(got, ignored), slices.DeleteFunc(wantWords, ignored)) {
				reported[name] = true
				t.Errorf("COMMAND GETKEYSANDFLAGS %.200q differs\nVegaDB: %.200q\nRedis:  %.200q",
					step.args, got, wantWords)
			}
		}
	}
	t.Logf("%d requests compared", compared)
}
