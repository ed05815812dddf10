//go:build faketime

package world

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// cache is a workload that writes more than the nodes have memory for. Its keys are hashes with an expiry
// in ten years, and the policy is volatile-lru, so the keys of the other workloads must all survive.
// Three keys in four are copies, which share their memory with the original until a restart.
type cache struct {
	*user
	written int // keys so far
}

const (
	cacheLimit = 2 << 20 // memory-limit
	cacheField = 1000    // bytes
	cacheValue = 6 * cacheField
	cacheTags  = 16
	newestKeys = 32 // must survive
)

// cacheScript creates a hash, if the original of a copy is gone or ARGV[2] is 0.
const cacheScript = `if ARGV[2] ~= '0' and redis.call('COPY', KEYS[2], KEYS[1], 'REPLACE') == 1 then return 1 end
for i = 1, 6 do redis.call('HSET', KEYS[1], i, ARGV[1]) end
return redis.call('EXPIRE', KEYS[1], 315360000)`

func (l *cache) key(i int) string { return fmt.Sprintf("cache{%d}%d", i%cacheTags, i) }

// write writes the next key. Its original is the last key with the same tag.
func (l *cache) write(ctx context.Context) error {
	i := l.written
	key := l.key(i)
	original := l.key(max(i-cacheTags, i%cacheTags))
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

// check fills the cache beyond its limit, and looks at the keys that are left.
func (l *cache) check(ctx context.Context) {
	capacity := cacheLimit * max(len(l.w.present()), 3) / 3 // each key has three replicas
	fullest, ok := l.fill(ctx, max(l.written+2*newestKeys, capacity/cacheValue*5/4))
	if ok && fullest < cacheLimit/10*9 { // a split may have freed the memory of its moved keys just now
		time.Sleep(10 * time.Second)
		var cancel context.CancelFunc
		ctx, cancel = l.w.liveness()
		defer cancel()
		fullest, ok = l.fill(ctx, l.written+capacity/cacheValue)
	}
	if !ok {
		return
	}
	left, ok := l.count(ctx, 0, l.written)
	newest, _ := l.count(ctx, l.written-newestKeys, l.written)
	mayLose := 0
	if len(l.w.present()) > 3 { // a leader can compare only the partitions that it shares with the full node
		mayLose = newestKeys / 16
	}
	switch {
	case !ok:
	case left*cacheValue > capacity+capacity/16:
		l.w.fail("the cache has %d bytes of values, and a restart has room for %d", left*cacheValue, capacity)
	case newestKeys-newest > mayLose:
		l.w.fail("%d of the %d newest keys were evicted, and %d older ones are left",
			newestKeys-newest, newestKeys, left-newest)
	case fullest < cacheLimit/10*9:
		l.w.fail("eviction has left %d bytes on the fullest node, and the limit is %d", fullest, cacheLimit)
	}
}

// fill writes the keys up to last, and returns the bytes in use on the fullest node.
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

// count returns how many of the keys from … to-1 exist.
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
		some, err := strconv.Atoi(got)
		if err != nil {
			l.w.fail("EXISTS of the cache's keys has returned %s", got)
		}
		n += some
	}
	return n, true
}
