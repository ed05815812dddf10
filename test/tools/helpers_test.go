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

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func connect(t testing.TB, addrs ...string) *client.Client {
	t.Helper()
	return inprocess.Open(t, client.Options{Addresses: addrs, Timeout: time.Minute})
}

// split splits a partition and waits until the client's topology includes the new one.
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
