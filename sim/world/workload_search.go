//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// searches is a workload that runs FT.SEARCH on random nodes and compares the results with a model
// of the documents. Each document is a hash with a numeric field n, and each search selects the
// documents in which n is at least some value. There are two kinds of documents:
//
//   - Pairs, whose two documents are usually in different partitions. A script increments both, so
//     they must always be equal.
//   - Notes, which match every search. Each note is created once, and may later expire or be
//     deleted.
type searches struct {
	w       *World
	pairs   [3]documentPair
	notes   []*note
	created bool // whether the index exists
}

type documentPair struct {
	keys        [2]string
	acked, sent int // lower and upper bounds on the value
}

// A note is a document together with the times at which its creation was acknowledged and its
// deletion was sent and acknowledged (the embedded item).
type note struct {
	item
	key      string
	expireAt time.Time
}

const (
	searchPrefix = "doc-"
	noteNumber   = 1 << 30

	incrementPair = `redis.call('HINCRBY', KEYS[1], 'n', 1) return redis.call('HINCRBY', KEYS[2], 'n', 1)`
	createNote    = `redis.call('HSET', KEYS[1], 'n', ARGV[1]) return redis.call('PEXPIREAT', KEYS[1], ARGV[2])`
)

func newSearches(w *World) *searches {
	l := &searches{w: w}
	for i := range l.pairs {
		name := fmt.Sprintf("%s%d-%d", searchPrefix, w.cfg.Seed%100, i)
		l.pairs[i].keys = [2]string{name + "a", name + "b"}
	}
	return l
}

// run starts six simulated users, each of which repeats one step until ctx is done. Three change
// the pairs, the notes and the indexes, and three search. A reply's Got field holds its text, in
// which an array is enclosed in brackets and an error starts with "!".
func (l *searches) run(ctx context.Context) {
	l.w.newUser(featureSearch, 0).start(ctx, l.increment)
	l.w.newUser(featureSearch, 1).start(ctx, l.changeNotes)
	l.w.newRedisUser(featureSearch, 2).start(ctx, l.changeIndexes)
	for i := 3; i < 6; i++ {
		l.w.newRedisUser(featureSearch, i).start(ctx, func(ctx context.Context, u *user) {
			time.Sleep(u.upTo(10 * time.Millisecond)) // so that searches hit every step of a commit
			_ = l.search(ctx, u)                      // may fail during faults
			if u.rng.IntN(4) == 0 {
				u.redis.close() // send the next search to a random node
			}
		})
	}
}

func (l *searches) increment(ctx context.Context, u *user) {
	t := &l.pairs[u.rng.IntN(len(l.pairs))]
	t.sent++
	r := u.send(ctx, t.keys[0], false, "eval", incrementPair, "2", t.keys[0], t.keys[1])
	if r.Outcome == lincheck.OK {
		t.acked = max(t.acked, integer(r.Got))
	}
}

func (l *searches) changeNotes(ctx context.Context, u *user) {
	if len(l.notes) > 0 && u.rng.IntN(2) == 0 {
		if n := pick(u.rng, l.notes); n.created != 0 && n.deleting == 0 {
			n.deleting = l.w.rec.Now()
			if r := u.send(ctx, n.key, false, "del", n.key); r.Got == "1" {
				n.deleted = l.w.rec.Now()
			}
			return
		}
	}
	ttl := u.upTo(pick(u.rng, []time.Duration{time.Second, time.Hour}))
	n := &note{key: searchPrefix + "note-" + u.value(), expireAt: time.Now().Add(ttl).Truncate(time.Millisecond)}
	l.notes = append(l.notes, n)
	at := strconv.FormatInt(n.expireAt.UnixMilli(), 10)
	if r := u.send(ctx, n.key, false, "eval", createNote, "1", n.key, strconv.Itoa(noteNumber), at); r.Got == "1" {
		n.created = l.w.rec.Now()
	}
}

// changeIndexes first creates the index that the searches use. After that, it creates and drops
// other indexes, whose definitions are stored in the same key. If a reply is lost, the node retries
// the request internally, and must not execute it twice.
func (l *searches) changeIndexes(ctx context.Context, u *user) {
	if !l.created {
		_ = l.createIndex(ctx, u) // may fail during faults
		return
	}
	if u.rng.IntN(3) != 0 {
		return
	}
	name := "other-" + u.value()
	r := u.redis.do(ctx, "FT.CREATE", name, "PREFIX", "1", searchPrefix+"note", "SCHEMA", "n", "TAG")
	if r.Got == "OK" {
		l.w.countEvent("search: other indexes")
		r = u.redis.do(ctx, "FT.DROPINDEX", name)
	}
	if strings.HasPrefix(r.Got, "!Index") || strings.HasPrefix(r.Got, "!Unknown") {
		l.w.fail("the first FT.CREATE or FT.DROPINDEX of %s returned %s, which suggests "+
			"that it ran twice", name, r.Got)
	}
}

func (l *searches) createIndex(ctx context.Context, u *user) error {
	r := u.redis.do(ctx, "FT.CREATE", "docs", "PREFIX", "1", searchPrefix, "SCHEMA", "n", "NUMERIC")
	if r.Got != "OK" && r.Got != "!Index already exists" {
		return errors.New(r.Got + r.Error)
	}
	l.created = true
	return nil
}

// search performs and checks one search. It returns an error if the search did not produce a
// result.
func (l *searches) search(ctx context.Context, u *user) error {
	if !l.created {
		return errors.New("the index does not exist yet")
	}
	before := l.pairs
	since := l.w.rec.Now()
	started := time.Now()
	from := pick(u.rng, []int{0, before[0].acked, before[1].acked + 1})
	r := u.redis.do(ctx, "FT.SEARCH", "docs", fmt.Sprintf("@n:[%d +inf]", from), "LIMIT", "0", "10000")
	if strings.HasPrefix(r.Got, "!Unknown") {
		l.w.fail("a search at %v did not find the index, although its creation was acknowledged: %s", since, r.Got)
	}
	if !strings.HasPrefix(r.Got, "[") {
		l.w.countEvent("search: errors")
		return errors.New(r.Got + r.Error)
	}
	l.w.countEvent("search: results")
	found, err := parseHits(r.Got, from)
	if err == nil {
		err = errors.Join(l.checkPairs(found, from, before), l.checkNotes(found, since, started))
	}
	if err != nil {
		l.w.fail("a search at %v on %s for n >= %d: %v", since, u.redis.to.address, from, err)
	}
	return nil
}

// parseHits parses a reply such as [2 doc-1 [n 7] doc-2 [n 9]], and returns the value of n for each
// document.
func parseHits(reply string, from int) (found map[string]int, err error) {
	words := strings.Fields(strings.NewReplacer("[", "", "]", "").Replace(reply))
	count := integer(words[0])
	rows := words[1:]
	found = map[string]int{}
	for ; len(rows) >= 3 && rows[1] == "n"; rows = rows[3:] {
		found[rows[0]] = integer(rows[2])
		if integer(rows[2]) < from {
			return nil, fmt.Errorf("%s has n = %s, which does not match the query", rows[0], rows[2])
		}
	}
	if len(found) != count || len(words) != 1+3*count {
		return nil, fmt.Errorf("the count does not equal the number of distinct, complete rows: %s", reply)
	}
	return found, nil
}

// checkPairs checks the pairs in the result of a search for n >= from. before holds the pairs'
// state when the search started.
func (l *searches) checkPairs(found map[string]int, from int, before [3]documentPair) error {
	for i, t := range l.pairs {
		first := found[t.keys[0]]
		second := found[t.keys[1]]
		minValue := before[i].acked
		switch {
		case first != second:
			return fmt.Errorf("the result shows half of a transaction: %v are %d and %d (0 means missing)",
				t.keys, first, second)
		// The pair may be missing from the result only if its acknowledged value was below the
		// query's lower bound.
		case first < minValue && (first != 0 || minValue >= from):
			return fmt.Errorf("%v are %d (0 means missing), but %d was acknowledged earlier", t.keys, first, minValue)
		case first > t.sent:
			return fmt.Errorf("%v are %d after only %d increments", t.keys, first, t.sent)
		}
	}
	return nil
}

// checkNotes checks that a search found every note that existed throughout it, and no note that was
// deleted or had expired before it started. since and started are the search's start on the
// history's clock and in true time. The expiry checks allow for l.w.skew, the largest errors seen
// on any node's clock.
func (l *searches) checkNotes(found map[string]int, since time.Duration, started time.Time) error {
	const rounding = 3 * time.Millisecond
	for _, n := range l.notes {
		_, present := found[n.key]
		mayHaveExpired := time.Until(n.expireAt) <= l.w.skew.ahead+rounding
		switch late := started.Sub(n.expireAt); {
		case !present && n.mustExist(since) && !mayHaveExpired:
			return fmt.Errorf("the result is missing %s, which was created at %v", n.key, n.created)
		case present && n.mustBeGone(since):
			return fmt.Errorf("the result contains %s, which was deleted at %v", n.key, n.deleted)
		case present && late > l.w.skew.behind+rounding:
			return fmt.Errorf("the result contains %s, which expired %v ago", n.key, late)
		}
	}
	return nil
}

// check sends searches to random nodes, retrying each search until it returns a result.
func (l *searches) check(ctx context.Context) {
	u := l.w.newRedisUser(featureSearch, 6)
	defer u.redis.close()
	for range 2 * len(l.w.machines) {
		l.w.eventually(ctx, "a search", func() error {
			u.redis.close()
			request, cancel := timeLimit(requestTimeout)
			defer cancel()
			if err := l.createIndex(request, u); err != nil {
				return err
			}
			return l.search(request, u)
		})
	}
}
