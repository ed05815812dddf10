package engine_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// readsOfMissing reach the table in different ways. # stands for the key.
var readsOfMissing = []string{
	"GET #",
	"MGET # never",
	`EVAL_RO "return redis.call('EXISTS',KEYS[1])" 1 #`,
	`EVAL "for i=1,1e5 do end return redis.call('EXISTS',KEYS[1])" 1 #`, // too long to run in place
}

// The disk stalls while key k of database 2 is being removed. A miss on k must wait for the sync,
// and a miss on another key must not, unless the write may have removed any key.
func TestDurability_MissWaitsOnlyForTheRemovalOfItsKey(t *testing.T) {
	for _, tc := range []struct {
		create, remove string // commands separated by semicolons
		removesAny     bool
	}{
		{create: "SET k v", remove: "DEL k"},
		{create: "SET k v", remove: "GETDEL k"},
		{create: "SET k v", remove: "PEXPIRE k 0"},
		{create: "SET k v", remove: "PEXPIRE k 10"},
		{create: "SET k v", remove: "SET k v PX 10"},
		{create: "SET k v", remove: "SET k v PXAT 1"},
		{create: "SET k v", remove: "RENAME k other"},
		{create: "SET k v", remove: "MOVE k 0"},
		{create: "SET k v", remove: "MULTI;DEL k;SET other v;EXEC"},
		{create: "SET k v", remove: `EVAL "redis.call('DEL',KEYS[1])" 1 k`},
		{create: "SET k v", remove: `EVAL "for i=1,1e5 do end redis.call('DEL',KEYS[1])" 1 k`},
		{create: "SET k v", remove: "evict"},
		{create: "RPUSH k v", remove: "LPOP k"},
		{create: "RPUSH k v", remove: "LMOVE k other LEFT LEFT"},
		{create: "RPUSH k v", remove: `EVAL "redis.call('LPOP',KEYS[1])" 1 k`},
		{create: "SADD k v", remove: "SINTERSTORE k k nothing"},
		{create: "HSET k f v", remove: "HPEXPIREAT k 1 FIELDS 1 f"},
		{create: "SET k v", remove: "FLUSHDB", removesAny: true},
		{create: "SET k v", remove: "FLUSHALL", removesAny: true},
		{create: "SET k v", remove: "SWAPDB 2 3", removesAny: true},
	} {
		t.Run(tc.remove, func(t *testing.T) {
			disk := harness.NewStallingDisk()
			h := harness.New(t, harness.Options{Dir: "data", FS: disk.FS(), Policy: wal.Always,
				Settings: func(s *config.Server) { s.Partitions = 1 }})
			connect := func() *harness.Conn {
				c := h.Connect()
				c.Want("+OK", "SELECT 2")
				return c
			}
			writer := connect()
			writer.Do(tc.create)
			key := database.AppendKey(nil, 2, []byte("k"))
			created := versionOf(h, key)
			var evicting sync.WaitGroup
			defer evicting.Wait()
			defer disk.Stall()()
			if tc.remove == "evict" {
				evicting.Go(func() { h.Engine.Set.Evict([]memory.Victim{{Key: key, Version: created}}) })
			} else {
				writer.Try(strings.Split(tc.remove, ";")...)
			}
			suite.Eventually(t, "the write is applied", func() bool {
				writer.Poll()
				return versionOf(h, key) != created
			})
			writer = connect()
			// Later removals must not hide the removal of k.
			for i := range 100 {
				writer.BeforeSync(resptest.Inline(fmt.Sprintf("SET lock%d v", i), fmt.Sprintf("DEL lock%d", i)))
			}
			h.Clock.Advance(time.Second)
			for _, read := range readsOfMissing {
				for key, waits := range map[string]bool{"k": true, "absent": tc.removesAny} {
					input := strings.ReplaceAll(resptest.Inline(read), "#", key)
					if got := connect().BeforeSync(input); (got == "") != waits {
						t.Errorf("%q returned %q before the sync; want it to wait: %t", input, got, waits)
					}
				}
			}
		})
	}
}

// versionOf returns the version of a stored key of partition 0, or 0 if the key is missing.
func versionOf(h *harness.Harness, key []byte) uint64 {
	table := h.Engine.Partitions[0].Table
	hash := table.Hash(key)
	stripe := table.Stripe(hash)
	stripe.Lock()
	defer stripe.Unlock()
	var e store.Entry
	stripe.Find(hash, key, &e)
	return e.Version
}
