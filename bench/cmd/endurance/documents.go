package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/prakashpandey/vegadb/client"
)

const (
	writers   = 4
	groupSize = 20   // documents per group; each group has one writer, so its search results are predictable
	fillShare = 0.92 // fraction of the memory limit to fill
)

// documents is the soak test's workload that fills the nodes with indexed hashes, and then keeps
// updating and searching them while faults are injected. A document's title and body are derived
// from its number and version, so the version is all that is needed to verify a read.
//
// The embedded run provides the Redis client and three helpers: repeat calls a function
// periodically until the test's time is up, retry calls a function until it succeeds or five
// minutes have passed, and check records a failure without stopping the test.
type documents struct {
	*run
	// versions holds the last acknowledged version of each document. Each element is accessed only
	// by the document's writer.
	versions []int
	// reads counts, for each server, the reads that it served and the reads that failed.
	reads [nodes + routers]struct{ served, failed atomic.Int64 }
}

// writeDocument is a script that writes a new version of a document and returns the previous
// version. It ignores versions that are not newer, so a retried or delayed call has no effect.
const writeDocument = `local old = tonumber(redis.call('HGET', KEYS[1], 'version') or 0)
if old < tonumber(ARGV[1]) then
  redis.call('HSET', KEYS[1], 'version', ARGV[1], 'number', ARGV[2], 'title', ARGV[3], 'body', ARGV[4])
end
return old`

func key(number int) string { return fmt.Sprint("doc:", number) }

// title returns a search term that is unique to a document and version.
func title(number, version int) string { return fmt.Sprintf("d%dv%d", number, version) }

// body returns 1 to 8 KiB of data that compresses to about half its size, because the second half
// is repetitive. The size varies from one version to the next.
func body(number, version int) (b []byte) {
	rng := rand.New(rand.NewPCG(uint64(number), uint64(version)))
	for range 64 + rng.IntN(7*64) {
		b = binary.LittleEndian.AppendUint64(b, rng.Uint64())
	}
	return append(b, strings.Repeat("padding ", len(b)/8)...)
}

// writeArgs returns the arguments of the EVAL command that writes a document.
func writeArgs(number, version int) []any {
	return []any{writeDocument, 1, key(number), version, number, title(number, version), body(number, version)}
}

// fill creates the search index and adds documents until the nodes are nearly full.
func (d *documents) fill(ctx context.Context, db *client.Client) error {
	const batch = 40 * groupSize
	err := d.redis.Do(ctx, "FT.CREATE", "docs", "PREFIX", 1, "doc:",
		"SCHEMA", "number", "NUMERIC", "SORTABLE", "title", "TEXT").Err()
	for full := false; err == nil && !full; {
		// After each batch, read the memory usage and the limit from the fullest node's metrics.
		var s sample
		err = d.retry(ctx, "fill", func() (err error) {
			// The Go client sends concurrent writes directly to their leaders, in batches.
			var writes errgroup.Group
			for i := range batch {
				writes.Go(func() error {
					_, err := db.Do(ctx, "EVAL", writeArgs(len(d.versions)+i, 1)...)
					return err
				})
			}
			if err = writes.Wait(); err == nil {
				s, err = d.sampleFullestNode(ctx)
			}
			return err
		})
		if err == nil && (s[limitBytes] == 0 || s[limitBytes] > containerBytes) {
			return errors.New("the server did not detect its cgroup's memory limit")
		}
		d.versions = append(d.versions, slices.Repeat([]int{1}, batch)...)
		full = s.fullness() >= fillShare
	}
	log.Printf("filled the nodes with %d documents", len(d.versions))
	return err
}

func (d *documents) sampleFullestNode(ctx context.Context) (fullest sample, err error) {
	for _, n := range d.servers[:nodes] {
		s, err := takeSample(ctx, n)
		if err != nil {
			return nil, err
		}
		if fullest == nil || s.fullness() > fullest.fullness() {
			fullest = s
		}
	}
	return fullest, nil
}

// keepUpdating rewrites random documents that belong to the given writer until the run ends. It reads
// each document back from a random server, and runs a search after every third write.
func (d *documents) keepUpdating(ctx context.Context, writer int) {
	rng := rand.New(rand.NewPCG(d.seed, uint64(writer)))
	d.repeat(ctx, writers*d.interval(), func(i int) error {
		// Pick a random group whose number modulo writers equals writer.
		group := rng.IntN(len(d.versions)/groupSize/writers)*writers + writer
		number := group*groupSize + rng.IntN(groupSize)
		if err := d.update(ctx, number); err != nil {
			return err
		}
		d.check(d.readBack(ctx, rng.IntN(len(d.servers)), number))
		if i%3 == 0 {
			return d.search(ctx, group)
		}
		return nil
	})
}

// readBack checks that the server with the given index returns the last acknowledged version of a
// document at the default consistency level. The server may be down or isolated, so it is allowed to
// fail instead.
func (d *documents) readBack(ctx context.Context, index, number int) error {
	s := d.servers[index]
	got, err := s.redis.HGet(ctx, key(number), "version").Int()
	if err != nil && !errors.Is(err, redis.Nil) {
		d.counts.add("failed reads", 1)
		d.reads[index].failed.Add(1)
		return nil
	}
	d.counts.add("reads", 1)
	d.reads[index].served.Add(1)
	if want := d.versions[number]; got != want {
		return fmt.Errorf("stale read: %v returned version %d of %s, want %d", s, got, key(number), want)
	}
	return nil
}

// checkAvailability returns an error if a server failed most of its reads, because readBack could not
// have detected stale reads on such a server.
func (d *documents) checkAvailability() (err error) {
	for i := range d.reads {
		served := d.reads[i].served.Load()
		failed := d.reads[i].failed.Load()
		if served <= failed {
			err = errors.Join(err, fmt.Errorf("%s served %d reads and failed %d", d.servers[i], served, failed))
		}
	}
	return err
}

// update writes the next version of a document. It also checks the version that it overwrote, so
// that a new write cannot hide the loss of an earlier one.
func (d *documents) update(ctx context.Context, number int) error {
	acknowledged := d.versions[number]
	var found int
	err := d.retry(ctx, "update", func() (err error) {
		command := append([]any{"EVAL"}, writeArgs(number, acknowledged+1)...)
		found, err = d.redis.Do(ctx, command...).Int()
		return err
	})
	if err != nil {
		return err
	}
	d.versions[number]++
	d.counts.add("updates", 1)
	// found can also be acknowledged+1, if an earlier attempt succeeded but its reply was lost.
	if found < acknowledged {
		return fmt.Errorf("%s had version %d, but version %d had been acknowledged", key(number), found, acknowledged)
	}
	return nil
}

// search checks that the index contains the current title of every document in a group, and none of
// their previous titles.
func (d *documents) search(ctx context.Context, group int) error {
	first := group * groupSize
	var current, previous []string
	// With NOCONTENT, the reply is the number of matches followed by their keys.
	want := []any{int64(groupSize)}
	for number := first; number < first+groupSize; number++ {
		current = append(current, title(number, d.versions[number]))
		previous = append(previous, title(number, d.versions[number]-1))
		want = append(want, key(number))
	}
	// Match the documents in the half-open range [first, first+groupSize) that have one of the
	// current titles and none of the previous ones.
	query := fmt.Sprintf("@number:[%d (%d] (%s) -(%s)",
		first, first+groupSize, strings.Join(current, "|"), strings.Join(previous, "|"))
	var got []any
	err := d.retry(ctx, "search", func() (err error) {
		got, err = d.redis.Do(ctx, "FT.SEARCH", "docs", query,
			"NOCONTENT", "SORTBY", "number", "LIMIT", 0, groupSize, "DIALECT", 2).Slice()
		return err
	})
	if err == nil && !slices.Equal(got, want) {
		d.check(fmt.Errorf("the search for %s returned %v, want %v", query, got, want))
	}
	d.counts.add("searches", 1)
	return err
}

// checkAll reads and searches for every document. It must be called only after the writers have
// stopped.
func (d *documents) checkAll(ctx context.Context) error {
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(8)
	for group := range len(d.versions) / groupSize {
		readers.Go(func() error { return d.checkGroup(ctx, group) })
	}
	return readers.Wait()
}

func (d *documents) checkGroup(ctx context.Context, group int) error {
	var replies [groupSize]*redis.SliceCmd
	err := d.retry(ctx, "read", func() error {
		pipe := d.redis.Pipeline()
		for i := range replies {
			replies[i] = pipe.HMGet(ctx, key(group*groupSize+i), "version", "body")
		}
		_, err := pipe.Exec(ctx)
		return err
	})
	if err != nil {
		return err
	}
	for i, reply := range replies {
		number := group*groupSize + i
		if got, want := reply.Val(), d.versions[number]; got[1] != string(body(number, want)) {
			d.check(fmt.Errorf("%s has version %v and the wrong body, want the body of version %d",
				key(number), got[0], want))
		}
	}
	return d.search(ctx, group)
}
