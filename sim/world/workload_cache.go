//go:build simulated

package world

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// cache is a workload that tests eviction by writing more data than fits in the nodes' memory. Its
// keys are hashes that expire in ten years. The eviction policy is volatile-lru, so the keys of the
// other workloads must never be evicted.
//
// Three out of four keys are created with COPY. Such a key shares its memory with the original
// until the node restarts.
type cache struct {
	*user
	written int // number of keys written so far
}

const (
	cacheLimit = 2 << 20 // the memory-limit setting
	cacheField = 1000    // bytes per hash field
	cacheValue = 6 * cacheField
	cacheTags  = 16
	newestKeys = 32 // number of most recent keys that must not be evicted
)

// cacheScript copies KEYS[2] to KEYS[1]. If ARGV[2] is 0 or the original no longer exists, it
// creates a new hash instead.
const cacheScript = `if ARGV[2] ~= '0' and redis.call('COPY', KEYS[2], KEYS[1], 'REPLACE') == 1 then return 1 end
for i = 1, 6 do redis.call('HSET', KEYS[1], i, ARGV[1]) end
return redis.call('EXPIRE', KEYS[1], 315360000)`

func (l *cache) key(i int) string { return fmt.Sprintf("cache{%d}%d", i%cacheTags, i) }

// write writes the next key. If the key is a copy, its original is the previous key with the same
// hash tag.
func (l *cache) write(ctx context.Context) error {
	i := l.written
	key := l.key(i)
	original := l.key(max(i-cacheTags, i%cacheTags))
	// This is "0", which creates a new hash, for every fourth key with the same hash tag.
	copies := fmt.Sprint(i / cacheTags % 4)
	reply := l.send(ctx, key, false, "eval", cacheScript, "2", key, original, strings.Repeat("c", cacheField), copies)
	if err := errorOf(reply); err != nil {
		return err
	}
	l.written++
	return nil
}

func (l *cache) run(ctx context.Context) {
	l.repeat(ctx, func(ctx context.Context) {
		for range 16 {
			if l.write(ctx) != nil {
				return
			}
		}
	})
}

// check fills the cache beyond its limit, and verifies which keys remain.
func (l *cache) check(ctx context.Context) {
	capacity := cacheLimit * max(len(l.w.present()), 3) / 3 // each key has three replicas
	// Write at least 25% more than fits in total, including enough new keys to check that the
	// newest survive.
	fullest, ok := l.fill(ctx, max(l.written+2*newestKeys, capacity/cacheValue*5/4))
	if ok && fullest < cacheLimit/10*9 { // a split may have just freed the memory of its moved keys
		time.Sleep(10 * time.Second)
		var cancel context.CancelFunc
		ctx, cancel = l.w.liveness()
		defer cancel()
		fullest, ok = l.fill(ctx, l.written+capacity/cacheValue)
	}
	if !ok {
		return
	}
	remaining, ok := l.count(ctx, 0, l.written)
	newest, _ := l.count(ctx, l.written-newestKeys, l.written)
	tolerance := 0
	// A leader can compare key ages only among the partitions that it shares with the full node, so
	// a few new keys may be evicted.
	if len(l.w.present()) > 3 {
		tolerance = newestKeys / 16
	}
	switch {
	case !ok:
	case remaining*cacheValue > capacity+capacity/16:
		l.w.fail("the cache holds %d bytes of values, but only %d would fit after a restart",
			remaining*cacheValue, capacity)
	case newestKeys-newest > tolerance:
		l.w.fail("%d of the %d newest keys were evicted, although %d older keys remain",
			newestKeys-newest, newestKeys, remaining-newest)
	case fullest < cacheLimit/10*9:
		l.w.fail("eviction left only %d bytes on the fullest node, although the limit is %d", fullest, cacheLimit)
	}
}

// fill writes keys until last keys have been written in total, and returns the memory usage of the
// fullest node in bytes.
func (l *cache) fill(ctx context.Context, last int) (fullest int64, ok bool) {
	for l.written < last {
		if !l.w.eventually(ctx, "writing to a full cache", func() error { return l.write(ctx) }) {
			return 0, false
		}
	}
	for _, m := range l.w.present() {
		if m.ready() {
			fullest = max(fullest, m.running.node.Facts().Memory.UsedBytes)
		}
	}
	return fullest, true
}

// count returns the number of existing keys among those numbered from through to-1.
func (l *cache) count(ctx context.Context, from, to int) (n int, ok bool) {
	for first := from; first < min(from+cacheTags, to); first++ {
		args := []string{"exists"}
		for i := first; i < to; i += cacheTags {
			args = append(args, l.key(i))
		}
		got, ok := l.readEventually(ctx, args[1], args...)
		if !ok {
			return 0, false
		}
		found, err := strconv.Atoi(got)
		if err != nil {
			l.w.fail("EXISTS on the cache's keys returned %s, want an integer", got)
		}
		n += found
	}
	return n, true
}
