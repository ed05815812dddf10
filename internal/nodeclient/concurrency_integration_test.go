//go:build integration || long

package nodeclient_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	. "github.com/prakashpandey/vegadb/client"
)

// A thousand goroutines share two connections, and each must read back exactly the values that it
// wrote. This test is most useful with -race.
func TestConcurrency_EachGoroutineGetsItsOwnReply(t *testing.T) {
	t.Parallel()
	s := newFakeServer(t)
	c := open(t, s, func(o *Options) { o.Connections = 2; o.MaxInFlight = 300 })
	var wg sync.WaitGroup
	for g := range 1000 {
		wg.Go(func() {
			key := fmt.Sprint("key", g)
			rng := rand.New(rand.NewPCG(1, uint64(g)))
			var dst []byte
			for i := range 20 {
				value := bytes.Repeat([]byte{byte(g), byte(i)}, rng.IntN(200))
				// Occasionally use a value that is large enough to be written as a separate frame.
				if rng.IntN(50) == 0 {
					value = bytes.Repeat(value, 300)
				}
				ctx := context.Background()
				cancel := context.CancelFunc(func() {})
				if rng.IntN(2) == 0 {
					ctx, cancel = context.WithTimeout(ctx, time.Minute)
				}
				if _, err := c.Put(ctx, key, value); err != nil {
					t.Error(err)
				}
				var err error
				if dst, err = c.GetInto(ctx, key, dst); err != nil || !bytes.Equal(dst, value) {
					t.Errorf("GetInto(%s) returned %d bytes, %v, want the %d bytes that were stored",
						key, len(dst), err, len(value))
				}
				cancel()
			}
		})
	}
	wg.Wait()
}
