//go:build integration || long

package tools

import (
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// must returns v, or panics if err is not nil. For a call that returns only an error, tests write
// must(0, err).
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// connect returns a client for the nodes at addrs, with a one-minute request timeout.
func connect(t testing.TB, addrs ...string) *client.Client {
	t.Helper()
	return inprocess.Open(t, client.Options{Addresses: addrs, Timeout: time.Minute})
}

// split divides a partition (a shard of the key space) in two, and waits until the client's
// topology, its map of the cluster, includes the new partition.
func split(t testing.TB, db *client.Client, partition int) {
	t.Helper()
	before := len(must(db.Topology(t.Context())).Partitions)
	// Retry, because a split is rejected while a replica is being moved.
	suite.EventuallySucceeds(t, func() error {
		_, err := db.Admin(t.Context(), fmt.Appendf(nil, `{"op":"split","partition":%d,"force":true}`, partition))
		return err
	})
	suite.Eventually(t, "there is a new partition", func() bool {
		topology, err := db.Topology(t.Context())
		return err == nil && len(topology.Partitions) > before
	})
}
