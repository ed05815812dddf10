//go:build integration || long

package embedded

import (
	"context"
	"errors"
	"iter"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/client/recipes"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
)

// firstError consumes seq until it yields an error.
func firstError[T any](seq iter.Seq2[T, error]) error {
	for _, err := range seq {
		if err != nil {
			return err
		}
	}
	return nil
}

func TestClusterReplaced_EndsEveryWaitButOneForeignNodeDoesNot(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.startRouter()
		ctx := t.Context()
		db := inprocess.Open(t, client.Options{Addresses: []string{addrOf(0)}})
		watcher, watchErr := db.Watch(ctx, "config")
		feed, feedErr := db.Feed(ctx)
		news, subscribeErr := db.Subscribe(ctx, "news")
		lock, lockErr := recipes.Acquire(ctx, db, "lock", recipes.Options{TTL: time.Hour})
		if err := errors.Join(watchErr, feedErr, subscribeErr, lockErr); err != nil {
			t.Fatal(err)
		}
		waits := map[string]func() error{
			"a watch":        func() error { return firstError(watcher.Changes(ctx)) },
			"a feed":         func() error { return firstError(feed.Transactions(ctx)) },
			"a subscription": func() error { return firstError(news.Messages(ctx)) },
			"the router":     func() error { return <-m.routerReplaced },
			"a lock": func() error {
				<-lock.Context().Done()
				return context.Cause(lock.Context())
			},
			"a pop": func() error {
				_, err := db.List("jobs").PopLeft(ctx, client.WithWait())
				return err
			},
		}
		ended := make(chan string, len(waits))
		for name, wait := range waits {
			go func() {
				if err := wait(); !errors.Is(err, client.ErrClusterReplaced) {
					t.Errorf("%s ended with %v, want ErrClusterReplaced", name, err)
				}
				ended <- name
			}()
		}

		// The client's only seed now leads to an unrelated server, and the other nodes are down.
		time.Sleep(time.Second)
		for i := range m.nodes {
			m.kill(i)
		}
		m.adjust = func(_ int, c *vegadb.Config) { c.Join = "" }
		m.wipe(0)
		time.Sleep(15 * time.Second) // a pop gives up during a much longer outage
		if len(ended) > 0 {
			t.Fatalf("%s ended because of one foreign node, want it to keep waiting", <-ended)
		}
		m.want(addrOf(0), "PUBLISH|news|foreign", ":0")

		m.adjust = nil
		m.wipe(1)
		for range waits {
			<-ended
		}
		if _, err := db.Do(ctx, "INFO"); !errors.Is(err, client.ErrClusterReplaced) {
			t.Errorf("Do(INFO) = %v, want ErrClusterReplaced", err)
		}
	})
}
