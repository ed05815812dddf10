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

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"
)

const (
	writers   = 4
	groupSize = 20   // a group of documents has one writer, so the result of a search in it is known
	fillShare = 0.92 // of the memory limit
)

// documents are the indexed hashes that fill the nodes.
type documents struct {
	*run
	versions []int // the acknowledged version of each document; only its writer uses an element
}

// writeDocument returns the previous version. A repeated or delayed call changes nothing.
const writeDocument = `local old = tonumber(redis.call('HGET', KEYS[1], 'version') or 0)
if old < tonumber(ARGV[1]) then
  redis.call('HSET', KEYS[1], 'version', ARGV[1], 'number', ARGV[2], 'title', ARGV[3], 'body', ARGV[4])
end
return old`

func key(number int) string { return fmt.Sprint("doc:", number) }

// title returns a word that no other document or version has.
func title(number, version int) string { return fmt.Sprintf("d%dv%d", number, version) }

// body returns 1 to 8 KiB that cannot be compressed. Each version has another size.
func body(number, version int) (b []byte) {
	rng := rand.New(rand.NewPCG(uint64(number), uint64(version)))
	for range 128 + rng.IntN(7*128) {
		b = binary.LittleEndian.AppendUint64(b, rng.Uint64())
	}
	return b
}

func write(ctx context.Context, c redis.Scripter, number, version int) *redis.Cmd {
	return c.Eval(ctx, writeDocument, []string{key(number)},
		version, number, title(number, version), body(number, version))
}

// fill creates the index, and adds documents until the nodes are nearly full.
func (d *documents) fill(ctx context.Context) error {
	const batch = 10 * groupSize
	err := d.redis.Do(ctx, "FT.CREATE", "docs", "PREFIX", 1, "doc:",
		"SCHEMA", "number", "NUMERIC", "SORTABLE", "title", "TEXT").Err()
	for full := false; err == nil && !full; {
		var s sample
		err = d.retry(ctx, "fill", func() (err error) {
			pipe := d.redis.Pipeline()
			for i := range batch {
				write(ctx, pipe, len(d.versions)+i, 1)
			}
			if _, err = pipe.Exec(ctx); err == nil {
				s, err = takeSample(ctx, d.cluster.Node(sparedNode))
			}
			return err
		})
		if err == nil && (s[limitBytes] == 0 || s[limitBytes] > containerBytes) {
			return errors.New("the server has not found the limit of its cgroup")
		}
		d.versions = append(d.versions, slices.Repeat([]int{1}, batch)...)
		full = s.fullness() >= fillShare
	}
	log.Printf("the nodes have %d documents", len(d.versions))
	return err
}

// keepUpdating rewrites random documents of one writer, and searches after every third write.
func (d *documents) keepUpdating(ctx context.Context, writer int) {
	rng := rand.New(rand.NewPCG(d.seed, uint64(writer)))
	d.repeat(ctx, writers*d.interval(), func(i int) error {
		group := rng.IntN(len(d.versions)/groupSize/writers)*writers + writer
		err := d.update(ctx, group*groupSize+rng.IntN(groupSize))
		if err == nil && i%3 == 0 {
			err = d.search(ctx, group)
		}
		return err
	})
}

// update checks the version that it overwrites, so a new write cannot hide the loss of an old one.
func (d *documents) update(ctx context.Context, number int) error {
	acknowledged := d.versions[number]
	var found int
	err := d.retry(ctx, "update", func() (err error) {
		found, err = write(ctx, d.redis, number, acknowledged+1).Int()
		return err
	})
	if err != nil {
		return err
	}
	d.versions[number]++
	d.counts.add("updates", 1)
	if found < acknowledged {
		return fmt.Errorf("%s had version %d, but %d was acknowledged", key(number), found, acknowledged)
	}
	return nil
}

// search checks that the index has the current title of each document in a group, and not the previous one.
func (d *documents) search(ctx context.Context, group int) error {
	first := group * groupSize
	var current, previous []string
	want := []any{int64(groupSize)}
	for number := first; number < first+groupSize; number++ {
		current = append(current, title(number, d.versions[number]))
		previous = append(previous, title(number, d.versions[number]-1))
		want = append(want, key(number))
	}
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

// checkAll reads every document, and searches for it. Call it when the writers have stopped.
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
			d.check(fmt.Errorf("%s has version %v, and not the body of version %d", key(number), got[0], want))
		}
	}
	return d.search(ctx, group)
}
