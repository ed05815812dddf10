//go:build redis

package differential

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests live migration from a Redis Cluster. A follow.Migration runs one Follower for
// each primary (shard), which connects as a replica and copies the primary's data and later writes
// into VegaDB. follow.Switch finishes the migration: it pauses writes on the primaries, waits for
// VegaDB to catch up, and then makes them reject writes. When a slot moves, Redis deletes its keys
// on one primary and creates them on another, and VegaDB must not lose them.
//
// eachServer runs a subtest for each Redis or Valkey binary in $MIGRATE_SERVERS, passing its path
// as program. deployments["cluster"] starts three primaries that divide the slots evenly.

// slotMove moves a slot that contains one key between Redis Cluster nodes. It returns an error if
// the server does not support this method of migration.
type slotMove func(ctx context.Context, from, to *goredis.Client, slot int64, key string) error

// moveKeyByKey moves a slot with CLUSTER SETSLOT and MIGRATE.
func moveKeyByKey(ctx context.Context, from, to *goredis.Client, slot int64, key string) error {
	fromID := from.ClusterMyID(ctx).Val()
	toID := to.ClusterMyID(ctx).Val()
	host, port, _ := net.SplitHostPort(to.Options().Addr)
	to.Do(ctx, "CLUSTER", "SETSLOT", slot, "IMPORTING", fromID)
	from.Do(ctx, "CLUSTER", "SETSLOT", slot, "MIGRATING", toID)
	// The last two arguments are the destination database and a timeout in milliseconds.
	from.Do(ctx, "MIGRATE", host, port, key, 0, 60_000)
	to.Do(ctx, "CLUSTER", "SETSLOT", slot, "NODE", toID)
	return from.Do(ctx, "CLUSTER", "SETSLOT", slot, "NODE", toID).Err()
}

// moveAtomically moves a slot with atomic slot migration. Redis and Valkey use different commands
// for this, so it tries both.
func moveAtomically(ctx context.Context, from, to *goredis.Client, slot int64, _ string) error {
	if to.Do(ctx, "CLUSTER", "MIGRATION", "IMPORT", slot, slot).Err() == nil {
		return nil
	}
	return from.Do(ctx, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", to.ClusterMyID(ctx).Val()).Err()
}

// The test migrates a real Redis Cluster to VegaDB while the cluster is being resharded. It keeps
// writing to six keys and moves the slots of two of them to another node. After the switch to
// VegaDB, all six keys must match the source.
func TestFollow_KeepsEveryKeyWhileSlotsMove(t *testing.T) { eachServer(t, followMovingSlots) }

func followMovingSlots(t *testing.T, program string) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	deployment := deployments["cluster"](t, program)
	old := deployment.client(t)
	defer old.Close()
	source, err := redis.ParseURL(deployment.URL)
	must(err)
	shards, err := follow.Shards(ctx, source)
	must(err)
	var nodes []*goredis.Client
	for _, shard := range shards {
		node := goredis.NewClient(&goredis.Options{Addr: shard.Server.Address})
		defer node.Close()
		must(node.ConfigSet(ctx, "repl-diskless-sync-delay", "0").Err())
		nodes = append(nodes, node)
	}
	target := redis.Server{Address: vegadbtest.Start(t).Addr()}
	db, err := client.Open(ctx, client.Options{Addresses: []string{target.Address}})
	must(err)
	defer db.Close()
	m := follow.Migration{Options: follow.Options{
		Source: source, Target: target, Client: db, Logf: t.Logf,
		Load: loader.LoadOptions{Store: loader.StoreIn(db, false)},
	}}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { t.Log("Migration.Run returned:", m.Run(ctx, shards)) })
	write := func() {
		for key := range strings.FieldsSeq("a b c d e f") { // the first node owns b and f
			must(old.RPush(ctx, key, fmt.Sprint(time.Now())).Err())
		}
		time.Sleep(10 * time.Millisecond)
	}
	for key, move := range map[string]slotMove{"b": moveKeyByKey, "f": moveAtomically} {
		// Write until the first node's Follower has finished its initial copy and is applying
		// commands.
		for followers := m.Followers(); len(followers) == 0 ||
			followers[0].Status().Commands == 0; followers = m.Followers() {
			write()
		}
		if err := move(ctx, nodes[0], nodes[1], nodes[0].ClusterKeySlot(ctx, key).Val(), key); err != nil {
			t.Logf("cannot move %s: %v", key, err) // not supported by older servers
			continue
		}
		// Keep writing until the key has arrived on the second node.
		for nodes[1].Exists(ctx, key).Val() == 0 {
			write()
		}
	}
	for {
		write()
		// Retry the switch with the current slot assignment until it succeeds, and then compare the
		// data.
		current, err := follow.Shards(ctx, source)
		must(err)
		if _, err := follow.Switch(ctx, current, target, follow.SwitchOptions{Pause: time.Second}); err != nil {
			continue
		}
		// A sample size of 0 compares all keys. The last argument is a progress callback.
		r, err := follow.Compare(ctx, current, target, 0, func(int64) {})
		if err != nil || len(r.Differences) > 0 || r.Keys != 6 {
			t.Errorf("Compare = %+v, %v; want 6 keys without differences", r, err)
		}
		return
	}
}
