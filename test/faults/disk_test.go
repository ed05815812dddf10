//go:build linux && (integration || long)

package faults

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// diskBytes is the size of a test disk. It holds the log segments and little else.
const diskBytes = 48 << 20

// A single server process runs on its own small disk, whose free space FillDisk uses up. Writes
// must then fail with ErrNoSpace while acknowledged values remain readable. After FreeDisk releases
// the space, writes must succeed again without a restart.
func TestFullDisk_NodeRejectsWritesServesReadsAndRecovers(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Options{DiskBytes: diskBytes})
	cl := c.Client(t)
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	if err := c.Node(1).FillDisk(); err != nil {
		t.Fatal(err)
	}
	acknowledged := -1
	value := make([]byte, 64<<10)
	var err error
	// The first writes succeed, because the current log segment still has free space.
	for i := 0; err == nil; i++ {
		if _, err = cl.Put(ctx, fmt.Sprint("k", i), value); err == nil {
			acknowledged = i
		}
	}
	if !errors.Is(err, client.ErrNoSpace) {
		t.Fatalf("Put on a full disk = %v, want ErrNoSpace", err)
	}
	for i := range acknowledged + 1 {
		if got, err := cl.Get(ctx, fmt.Sprint("k", i)); err != nil || len(got) != len(value) {
			t.Fatalf("Get on a full disk did not return the acknowledged value (error: %v)", err)
		}
	}
	if err := c.Node(1).FreeDisk(); err != nil {
		t.Fatal(err)
	}
	err = clustertest.Poll(ctx, func() error {
		_, err := cl.Put(ctx, "after", value)
		return err
	})
	if err != nil {
		t.Errorf("Put still fails after space was freed: %v", err)
	}
	if err := c.Node(1).Restart(ctx); err != nil {
		t.Fatal(err)
	}
	if got, err := cl.Get(ctx, fmt.Sprint("k", acknowledged)); err != nil || len(got) != len(value) {
		t.Errorf("Get after a restart did not return the last acknowledged value (error: %v)", err)
	}
}

// While the disk is stalled, a write cannot become durable, so it must be neither acknowledged nor
// visible. Other keys must remain readable.
func TestStalledDisk_NodeServesReadsButAcknowledgesNoWrites(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Options{DiskBytes: diskBytes})
	cl := c.Client(t)
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	if _, err := cl.Put(ctx, "other", []byte("value")); err != nil {
		t.Fatal(err)
	}
	// Block all disk writes until ThawDisk is called, or at most for the tests' general timeout.
	if err := c.Node(1).FreezeDisk(waitLimit); err != nil {
		t.Fatal(err)
	}
	shortCtx, cancelShort := context.WithTimeout(ctx, 2*time.Second)
	defer cancelShort()
	if _, err := cl.Put(shortCtx, "k", []byte("meanwhile")); !errors.Is(err, client.ErrUnknownOutcome) {
		t.Errorf("Put on a stalled disk = %v, want ErrUnknownOutcome", err)
	}
	if got, err := cl.Get(ctx, "other"); err != nil || string(got) != "value" {
		t.Errorf(`Get on a stalled disk = %q, %v; want "value"`, got, err)
	}
	shortCtx, cancelShort = context.WithTimeout(ctx, time.Second)
	defer cancelShort()
	if got, err := cl.Get(shortCtx, "k"); err == nil {
		t.Errorf("Get returned %q, a write that is not durable yet", got)
	}
	if err := c.Node(1).ThawDisk(); err != nil {
		t.Fatal(err)
	}
	if _, err := cl.Put(ctx, "k", []byte("after")); err != nil {
		t.Error(err)
	}
}
