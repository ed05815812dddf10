//go:build integration || long

package tools

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// A follower copies a Redis server into VegaDB until the switchover, after which applications write
// to VegaDB. A supervisor may restart the follower with --replace after that point, which must not
// overwrite the data in VegaDB. The test simulates a completed switchover by writing the follower's
// state key.
func TestFollower_LeavesVegaDBAloneAfterTheSwitchOver(t *testing.T) {
	target := redis.Server{Address: vegadbtest.Start(t).Addr()}
	// Nothing listens on this port. The follower must give up without needing the source.
	source := redis.Server{Address: "127.0.0.1:1"}
	db, err := client.Open(t.Context(), client.Options{Addresses: []string{target.Address}})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	shards := []follow.Shard{{Server: source}}
	if started, err := follow.Started(t.Context(), shards, target); started || err != nil {
		t.Errorf("Started on an empty VegaDB = %v, %v; want false, nil", started, err)
	}
	if _, err := db.Put(t.Context(), follow.StateKey(&source), []byte("switched")); err != nil {
		t.Fatal(err)
	}
	if started, err := follow.Started(t.Context(), shards, target); !started || err == nil {
		t.Errorf("Started after the switchover = %v, %v; want true and an error", started, err)
	}
	f := follow.New(follow.Options{Source: source, Target: target, Client: db, Replace: true, Logf: t.Logf})
	if err := f.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "switch-over") {
		t.Errorf("Run after the switchover = %v, want an error that mentions the switchover", err)
	}
}
