//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// idleWorkers is a workload in which queue workers wait on empty lists, one list per worker. It
// checks two rules, and an unknown outcome excuses a violation of neither:
//
//   - A job that is pushed after an idle worker has left stays in the list. The worker leaves when
//     its command fails or the server closes its connection, and moves on to a new list.
//   - A job that is pushed after the faults have ended reaches the waiting worker.
type idleWorkers struct {
	w         *World
	workers   []*idleWorker
	abandoned []string // lists that received a job after their worker had left
}

type idleWorker struct {
	*user
	key    string // the list that the worker has found empty, or "" if there is none
	served bool
}

// crowd is the number of workers in runs with the "idle-workers" feature.
const crowd = 200

// newIdleWorkers returns workers that run on the given hosts. Those that use the Redis protocol
// connect to only, or to random nodes if it is nil.
func newIdleWorkers(w *World, hosts []*worker, only *machine) *idleWorkers {
	count := 4
	if w.cfg.uses(featureIdleWorkers) {
		count = crowd
	}
	l := &idleWorkers{w: w}
	for i := range count {
		u := w.newUser("idle", i)
		u.worker = hosts[i%len(hosts)]
		if i%3 > 0 {
			u.useRedis(clientPort).redis.only = only
		}
		l.workers = append(l.workers, &idleWorker{user: u})
	}
	return l
}

func (l *idleWorkers) run(ctx context.Context) {
	for i, u := range l.workers {
		// Half of the workers block throughout the faults, and the others poll.
		go l.work(ctx, u, []time.Duration{time.Hour, time.Second}[i%2])
	}
}

// work pops with the given timeout until u receives a job, even after ctx is done.
func (l *idleWorkers) work(ctx context.Context, u *idleWorker, wait time.Duration) {
	for !u.served {
		l.w.throttle(ctx)
		time.Sleep(u.upTo(time.Second))
		key := fmt.Sprint("idle-", time.Since(l.w.began).Milliseconds(), "-", u.value())
		reply := u.blockingPop(key, beat)
		for reply.Error == errNoElement || (u.redis == nil && reply.Outcome == lincheck.Failed) {
			u.key = key
			time.Sleep(time.Millisecond) // a closed Go client fails immediately
			l.w.throttle(ctx)
			reply = u.blockingPop(key, wait)
		}
		u.served = reply.Outcome == lincheck.OK
		// If the connection broke, the server may not know that the worker has left.
		hasLeft := u.redis == nil || u.redis.conn != nil || strings.HasSuffix(reply.Error, "EOF")
		wasIdle := u.key != ""
		u.key = ""
		if wasIdle && hasLeft && !u.served && !l.w.faultsEnded && l.push(key) == nil {
			l.abandoned = append(l.abandoned, key)
		}
	}
	if u.redis != nil {
		u.redis.close()
	}
}

func (l *idleWorkers) push(key string) error {
	ctx, cancel := timeLimit(requestTimeout)
	defer cancel()
	_, err := l.workers[0].client.List(key).PushRight(ctx, "job")
	return err
}

func (l *idleWorkers) check(ctx context.Context) {
	pushed := map[string]bool{}
	l.w.eventually(ctx, "waking the idle workers", func() (err error) {
		for _, u := range l.workers {
			// If the worker's node lost power, or closed the connection while the network was cut, TCP
			// may take minutes to tell the worker. Close the dead connection so that it opens a new one.
			if c := u.redis; c != nil && c.conn != nil && (c.orphaned() || simnet.ClosedByPeer(c.conn)) {
				u.redis.close()
			}
			if key := u.key; key != "" && !pushed[key] {
				pushed[key] = l.push(key) == nil
			}
			if !u.served {
				err = fmt.Errorf("a worker is still blocked on %q", u.key)
			}
		}
		return err
	})
	for _, key := range l.abandoned {
		l.w.countEvent("queues: job for a departed worker")
		if n, ok := l.workers[0].readEventually(ctx, key, "llen", key); ok && n != "1" {
			l.w.fail("the job in %s is gone, although it was pushed after its idle worker had left", key)
		}
	}
}

// maxQueueDelay is how long the workers of an unreachable node may delay a job. It includes the
// time that another worker needs to find a new leader.
const maxQueueDelay = 3 * time.Second

// idleWorkers freezes or isolates a node that has hundreds of idle workers. They must neither
// delay a healthy worker for long, nor take jobs after they have left.
func (d drill) idleWorkers() error {
	faulty := pick(d.faultRand, []*machine{d.leader, d.other(d.leader), d.other(d.leader)})
	healthy := d.other(faulty)
	queue := "{" + d.key + "}jobs"
	for range crowd {
		c := d.clientOf(faulty, "crowd").redis
		if err := c.connect(d.ctx); err != nil {
			return err
		}
		defer c.close()
		c.write(time.Time{}, "blpop", queue, "0")
	}
	host := &worker{w: d.World, network: d.operator.network, client: d.db}
	workers := newIdleWorkers(d.World, []*worker{host}, faulty)
	working, stop := context.WithTimeout(d.ctx, lastingTime)
	defer stop()
	workers.run(working)
	time.Sleep(2 * time.Second)
	received := make(chan lincheck.Reply, 1)
	go func() { received <- d.clientOf(healthy, "consumer").blockingPop(queue, time.Minute) }()
	time.Sleep(upTo(d.faultRand, time.Second))

	fault := pick(d.faultRand, []lastingFault{
		{"pause", pauseProcess},
		{"cut", changeLinks(cutPath, cutPath)},
		// After a cut, a reset usually discards the node's old requests. This fault ensures that they
		// arrive, and only after the node has disconnected its workers.
		{"delay", changeLinks(simnet.Path{Latency: 9 * time.Second}, cutPath)},
	})
	d.announce(fault.name+" with idle workers", faulty)
	end := fault.inject(d.World, faulty)
	ends := time.Now().Add(lastingTime)
	// An attempt to push can fail while a new leader is being elected.
	producer := d.clientOf(healthy, "producer")
	d.eventually(d.ctx, "pushing a job", func() error {
		return errorOf(producer.redis.do(d.ctx, "rpush", queue, "job"))
	})
	var err error
	select {
	case reply := <-received:
		err = errorOf(reply)
	case <-time.After(maxQueueDelay):
		err = errors.New("the workers of an unreachable node delay a healthy worker")
	}
	time.Sleep(time.Until(ends))
	end()
	time.Sleep(lastingTime) // TCP retransmits with exponential backoff
	ctx, cancel := d.liveness()
	defer cancel()
	workers.check(ctx)
	return err
}
