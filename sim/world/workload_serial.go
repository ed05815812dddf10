//go:build simulated

package world

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// serial is the workload that verifies that multi-key requests are strictly serializable. It sends
// the same requests as "vega-client check --transactions", records their results while faults are
// injected, and checks the recorded history at the end of the run.
//
// It has five users (simulated application goroutines). Two use the Go client. The other three send
// Redis commands to client ports, to a router, and to Redis Cluster ports (without following MOVED
// redirects).
type serial struct {
	w       *World
	txns    *checker.Transactions
	users   []*user
	callers []*checker.Caller
}

const (
	// serialBurst is the number of requests that a user sends back to back each time it wakes up
	// (see user.repeat). Many anomalies appear only if a request starts immediately after another
	// has returned.
	serialBurst = 3
)

func newSerial(w *World) *serial {
	// The hash tag keeps all keys in one partition, unless the run tests cross-partition
	// transactions.
	prefix := fmt.Sprintf("{serial-%d}", w.cfg.Seed%100)
	if w.cfg.uses(featureAcross) {
		prefix = fmt.Sprintf("serial-%d-", w.cfg.Seed%100)
	}
	l := &serial{w: w, txns: checker.NewTransactions(checker.TransactionOptions{
		Prefix: prefix,
		Lists:  2 + w.cfg.random("lists").IntN(7),
		Now:    w.rec.Now,
		Expiry: true,
		Bank:   w.cfg.uses(featureUndo),
		Scans:  w.cfg.uses(featureAcross),
	})}
	anyNode := func(port string) func(*user) string {
		return func(u *user) string { return pick(u.rng, w.present()).at(port) }
	}
	router := func(*user) string { return routerAddress }
	// Each function picks the address that a user dials. A nil function selects the Go client.
	for i, address := range []func(*user) string{nil, anyNode(clientPort), nil, router, anyNode(clusterPort)} {
		u := w.newUser(featureSerial, i)
		l.users = append(l.users, u)
		if address == nil {
			l.callers = append(l.callers, l.txns.NativeCaller(u.rng, u.client))
			continue
		}
		l.callers = append(l.callers, l.txns.RedisCaller(u.rng, func(ctx context.Context) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			return u.network.DialContext(ctx, "tcp", address(u))
		}))
	}
	return l
}

// run starts a router and sends requests from all users until ctx is done.
func (l *serial) run(ctx context.Context) {
	routing, stopRouter := context.WithCancel(context.Background())
	defer stopRouter()
	go l.w.runRouter(routing, routerHost)
	var wg sync.WaitGroup
	for i, u := range l.users {
		wg.Go(func() {
			defer l.callers[i].Close()
			u.repeat(ctx, func(ctx context.Context) {
				for range serialBurst {
					if l.callers[i].Step(ctx) != lincheck.OK && ctx.Err() != nil {
						return
					}
				}
			})
		})
	}
	wg.Wait()
}

// check runs after the faults have ended. It verifies that every form of transaction succeeds again
// through both protocols, reads the final values, and checks the whole history.
func (l *serial) check(ctx context.Context) {
	l.w.correctClocks()
	for _, c := range l.callers[:2] {
		l.w.eventually(ctx, "a transaction", func() error {
			request, cancel := timeLimit(requestTimeout)
			defer cancel()
			return c.TryEachForm(request)
		})
	}
	reading, cancel := l.w.liveness()
	defer cancel()
	if unread := l.callers[0].ReadAll(reading); unread > 0 {
		l.w.fail("%d keys of the transaction workload could not be read", unread)
	}
	r := l.txns.Check()
	for i := range r.History {
		line := r.History[i].String()
		l.w.result.addToHash(line)
		l.w.log.Debug("TRANSACTION " + line)
	}
	figures := &l.w.result.Figures
	total := r.Total()
	figures.Events.add("serial: ok", int(total.OK))
	figures.Events.add("serial: failed", int(total.Failed))
	figures.Events.add("serial: unknown", int(total.Unknown))
	if r.Verdict != lincheck.Legal {
		l.w.fail("the transaction history is %v\n%s", r.Verdict, r.Evidence())
	}
}
