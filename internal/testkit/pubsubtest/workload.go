package pubsubtest

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

const channel = "pubsubtest"

// forms lists the ways to publish a message. The script and the transaction also write a key, so
// that their messages are committed through the log.
var forms = [...]struct {
	name    string
	publish func(c *redis.Conn, id int) error
}{
	{"PUBLISH", func(c *redis.Conn, id int) error {
		_, err := c.Do("PUBLISH", channel, strconv.Itoa(id))
		return err
	}},
	{"script", func(c *redis.Conn, id int) error {
		const script = `redis.call('INCR', KEYS[1]) return redis.call('PUBLISH', ARGV[1], ARGV[2])`
		_, err := c.Do("EVAL", script, "1", counterKey(id), channel, strconv.Itoa(id))
		return err
	}},
	{"transaction", func(c *redis.Conn, id int) error {
		c.Send("MULTI")
		c.Send("INCR", counterKey(id))
		c.Send("PUBLISH", channel, strconv.Itoa(id))
		c.Send("EXEC")
		replies, err := c.AwaitReplies(4)
		if err != nil {
			return err
		}
		results := replies[3].Elements
		if len(results) != 2 {
			return fmt.Errorf("EXEC returned %d results, want 2", len(results))
		}
		return errors.Join(results[0].Err(), results[1].Err())
	}},
}

// counterKey spreads the writes over the partitions.
func counterKey(id int) string { return fmt.Sprint("pubsubtest:", id%32) }

// A Workload is a set of running publishers and subscribers. It is safe for concurrent use.
type Workload struct {
	interval time.Duration
	cancel   context.CancelFunc
	running  sync.WaitGroup

	mu      sync.Mutex
	history history // guarded by mu
}

// Start runs a publisher and a subscriber on each node until Stop is called or ctx is done. Each
// publisher pauses for interval between messages.
func Start(ctx context.Context, nodes []*redis.Server, interval time.Duration) *Workload {
	w := &Workload{interval: interval, history: history{nodes: len(nodes)}}
	ctx, w.cancel = context.WithCancel(ctx)
	for _, node := range nodes {
		for _, client := range []func(context.Context, *redis.Conn, string){w.subscribe, w.publish} {
			w.running.Go(func() {
				for timeutil.Sleep(ctx, 200*time.Millisecond) {
					// The node may be down, so a failure to connect is not an error.
					if conn, err := node.Dial(ctx); err == nil {
						client(ctx, conn, node.Address)
						conn.Close()
					}
				}
			})
		}
	}
	return w
}

// Stop stops the clients and waits for them to finish.
func (w *Workload) Stop() {
	w.cancel()
	w.running.Wait()
}

// Forget excludes the messages that have been sent so far from later checks. The clients stay
// connected.
func (w *Workload) Forget() {
	w.record(func(h *history) { h.first = len(h.messages) })
}

// Check verifies the delivery of the messages that were sent before the call, and describes what it
// verified. Messages may still be in flight and clients may still be reconnecting, so it keeps
// trying for about a minute before it returns an error. It must be called before Stop, while all
// nodes are up.
func (w *Workload) Check() (summary string, err error) {
	for wait := time.Second; ; wait *= 2 {
		var end int
		w.record(func(h *history) { end = len(h.messages) })
		time.Sleep(wait)
		w.record(func(h *history) { summary, err = h.check(end) })
		if err == nil || wait > deliveryLimit {
			return summary, err
		}
	}
}

// Sent returns the number of messages that have been sent since Start or the last call to Forget.
func (w *Workload) Sent() (n int) {
	w.record(func(h *history) { n = len(h.messages) - h.first })
	return n
}

func (w *Workload) record(update func(*history)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	update(&w.history)
}

// publish sends messages on one connection until the first error.
func (w *Workload) publish(ctx context.Context, conn *redis.Conn, node string) {
	var publisher, id int
	w.record(func(h *history) {
		h.publishers++
		publisher = h.publishers
	})
	for form := publisher; timeutil.Sleep(ctx, w.interval); form++ {
		form %= len(forms)
		w.record(func(h *history) {
			id = len(h.messages)
			h.messages = append(h.messages, message{node: node, publisher: publisher, form: form})
		})
		if forms[form].publish(conn, id) != nil {
			return
		}
		w.record(func(h *history) { h.messages[id].acknowledged = time.Now() })
	}
}

// subscribe receives messages on one connection until the first error.
func (w *Workload) subscribe(_ context.Context, conn *redis.Conn, node string) {
	if _, err := conn.Do("SUBSCRIBE", channel); err != nil {
		return // the subscription was not confirmed
	}
	s := &subscriber{node: node}
	w.record(func(h *history) {
		s.first = len(h.messages)
		h.subscribers = append(h.subscribers, s)
	})
	for {
		// Read without a timeout, because only the server may disconnect a subscriber.
		reply, err := conn.ReadValue()
		if err != nil || reply.Err() != nil {
			w.record(func(*history) { s.disconnected = true })
			return
		}
		id := -1 // fails the check unless the reply is a valid message
		if parts := reply.Elements; len(parts) == 3 && string(parts[0].Bulk) == "message" {
			if number, err := strconv.Atoi(string(parts[2].Bulk)); err == nil {
				id = number
			}
		}
		w.record(func(*history) { s.received = append(s.received, id) })
	}
}
