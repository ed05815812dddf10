//go:build faketime

package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// messages is the workload of publish and subscribe. A subscriber gets a message at most once, and
// those of one publisher in order. Without faults it gets all.
type messages struct {
	w           *World
	publishers  []*user
	subscribers []*subscriber
	sent        []published // by number, which is the payload
	over        bool
}

// published is the origin of a message. Order is promised for each connection.
type published struct{ publisher, connection int }

type subscriber struct {
	*user
	command   []string
	listening bool
	got       map[int]bool // on the current connection
}

func (l *messages) run(ctx context.Context) {
	user := func(i int) *user { return l.w.newUser(featurePubSub, i) }
	l.publishers = append(l.publishers, user(0), user(1).speakRedis(clusterPort), user(2).speakRedis(clientPort))
	l.subscribers = []*subscriber{
		{user: user(4).speakRedis(clusterPort), command: []string{"subscribe", "news"}},
		{user: user(5).speakRedis(clientPort), command: []string{"psubscribe", "n*"}},
	}
	for _, s := range l.subscribers {
		go func() {
			for ; !l.over; time.Sleep(beat) {
				l.listen(s)
			}
		}()
	}
	calm := l.w.cfg.Faults == "none" && l.w.cfg.Features == featurePubSub
	for calm && ctx.Err() == nil &&
		slices.ContainsFunc(l.subscribers, func(s *subscriber) bool { return !s.listening }) {
		time.Sleep(time.Millisecond) // a subscriber gets only the messages after the reply to its SUBSCRIBE
	}
	var all sync.WaitGroup
	for i, u := range l.publishers {
		all.Go(func() { u.repeat(ctx, func(ctx context.Context) { l.publish(ctx, i) }) })
	}
	all.Wait()
	if calm {
		if err := l.delivered(0); err != nil {
			l.w.fail("without any fault: %v", err)
		}
	}
}

// publish sends the next message. Errors do not matter: messages may be lost during faults.
func (l *messages) publish(ctx context.Context, publisher int) {
	u := l.publishers[publisher]
	next := func(connection int) string {
		l.sent = append(l.sent, published{publisher, connection})
		return strconv.Itoa(len(l.sent) - 1)
	}
	if u.redis == nil { // it may use another connection each time
		_, _ = u.client.Publish(ctx, "news", []byte(next(len(l.sent))))
	} else if u.redis.connect(ctx) == nil {
		u.redis.do(ctx, "publish", "news", next(u.redis.dials))
	}
}

// listen checks the messages of one connection.
func (l *messages) listen(s *subscriber) {
	ctx, cancel := timeLimit(requestTime)
	defer cancel()
	defer s.redis.close()
	s.got = map[int]bool{}
	last := map[published]int{}
	for s.listening = s.redis.do(ctx, s.command...).Outcome == history.OK; s.listening; {
		reply := s.redis.receive(time.Now().Add(requestTime))
		s.listening = reply.Outcome == history.OK
		if !s.listening {
			return
		}
		_, payload, _ := strings.Cut(strings.TrimSuffix(reply.Got, "]"), " news ")
		switch n, err := strconv.Atoi(payload); {
		case err != nil || n >= len(l.sent):
			l.w.fail("a subscriber gets %s, which was not published", reply.Got)
		case s.got[n]:
			l.w.fail("a subscriber gets message %d of publisher %d twice", n, l.sent[n].publisher)
		case n < last[l.sent[n]]:
			l.w.fail("a subscriber gets message %d of publisher %d after its message %d",
				n, l.sent[n].publisher, last[l.sent[n]])
		default:
			l.w.countEvent("pubsub: delivered")
			last[l.sent[n]] = n
			s.got[n] = true
		}
	}
}

// delivered returns an error unless all subscribers get all messages from a number on.
func (l *messages) delivered(from int) error {
	time.Sleep(beat)
	for n := from; n < len(l.sent); n++ {
		for i, s := range l.subscribers {
			if !s.got[n] {
				return fmt.Errorf("subscriber %d has not got message %d of publisher %d", i, n, l.sent[n].publisher)
			}
		}
	}
	return nil
}

// check waits until three messages in a row of each publisher reach all subscribers.
func (l *messages) check(ctx context.Context) {
	l.w.eventually(ctx, "publishing", func() error {
		ctx, cancel := timeLimit(requestTime)
		defer cancel()
		from := len(l.sent)
		count := 3 * len(l.publishers)
		for i := range count {
			l.publish(ctx, i%len(l.publishers))
		}
		if len(l.sent) < from+count {
			return errors.New("a publisher cannot connect")
		}
		return l.delivered(from)
	})
	l.over = true
}
