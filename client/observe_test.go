//go:build integration || long

package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// recordingObserver is an Observer that records one line of text for each request. The line lists
// the caller's name from the context, the operation, the key, whether a node was reported, whether
// the error was ErrNotFound, and the write's sequence number.
type recordingObserver struct {
	mu    sync.Mutex
	lines []string // guarded by mu
}

type callerKey struct{}

func (n *recordingObserver) Begin(ctx context.Context, operation, key string) func(Outcome) {
	if key == "unobserved" {
		return nil
	}
	return func(o Outcome) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.lines = append(n.lines, fmt.Sprint(ctx.Value(callerKey{}), " ", operation, " ", key, " ", o.Node != "", " ", errors.Is(o.Err, ErrNotFound), " ", o.Sequence))
	}
}

func TestObserver_SeesEachRequest(t *testing.T) {
	observer := new(recordingObserver)
	c, err := Open(t.Context(), Options{Addresses: []string{vegadbtest.Start(t).Addr()}, Observer: observer})
	must(t, err)
	defer c.Close()
	ctx := context.WithValue(t.Context(), callerKey{}, "ann")
	c.Get(ctx, "none")
	c.Get(ctx, "unobserved")
	c.Put(ctx, "k", nil)
	c.Hash("h").Set(ctx, "f", "v")
	c.Transact(ctx, func(tx *Txn) error { tx.Delete("k"); return nil })
	// For example, the first line means that ann's GET of the key "none" was sent to a node, failed
	// with ErrNotFound and, being a read, had no sequence number. Begin skips the key "unobserved".
	want := []string{"ann GET none true true 0", "ann PUT k true false 1", "ann HSET h true false 2", "ann TRANSACT k true false 3"}
	if !slices.Equal(observer.lines, want) {
		t.Errorf("the observer recorded %q, want %q", observer.lines, want)
	}
}

func TestGetAndExpire_ReturnsTheValueAndSetsItsExpiry(t *testing.T) {
	c := openReal(t)
	ctx := t.Context()
	_, _, err := c.GetAndExpire(ctx, "session", time.Hour)
	wantErr(t, err, ErrNotFound)
	first, err := c.Put(ctx, "session", []byte("ann"), WithTTL(time.Second))
	must(t, err)
	value, version, err := c.GetAndExpire(ctx, "session", time.Hour)
	if string(value) != "ann" || version <= first || err != nil {
		t.Fatalf(`GetAndExpire() = %q, %d, %v, want "ann" and a version above %d`, value, version, err, first)
	}
	_, err = c.CompareAndPut(ctx, "session", version, []byte("bob"), KeepTTL())
	must(t, err)
	if ttl, err := c.TTL(ctx, "session"); ttl < time.Minute || err != nil {
		t.Errorf("TTL() = %v, %v, want at least a minute", ttl, err)
	}
	_, _, err = c.GetAndExpire(ctx, "session", 0)
	wantErr(t, err, ErrInvalidArgument)
}

func TestGather_ReturnsResultsInOrder(t *testing.T) {
	c := openReal(t)
	ctx := t.Context()
	ids := make([]int, 1000)
	for i := range ids {
		ids[i] = i
	}
	_, err := Gather(ctx, ids, func(ctx context.Context, id int) (int64, error) {
		return c.List(fmt.Sprint(id)).PushRight(ctx, fmt.Sprint(id))
	})
	must(t, err)
	// The list "-1" does not exist. Gather must report that error and still return the other
	// results.
	got, err := Gather(ctx, append(ids, -1), func(ctx context.Context, id int) (string, error) { return c.List(fmt.Sprint(id)).At(ctx, 0) })
	wantErr(t, err, ErrNotFound)
	for i, element := range got[:len(ids)] {
		if element != fmt.Sprint(i) {
			t.Fatalf("Gather() result %d = %q, want %q", i, element, fmt.Sprint(i))
		}
	}
}
