//go:build simulated

package world

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file implements the calm phase, which looks for lost wake-ups. Most loops in VegaDB also run
// on a periodic timer, so a loop that misses an event still does its work, only late. The workloads
// cannot see that, because they tolerate delays and their own traffic wakes every loop.
//
// The calm phase therefore runs trials (see liveness_trials.go) in an otherwise idle cluster, before
// the first fault. Every trial must succeed at its first attempt, so no subscriber may be
// disconnected. Simulated time is exact, so each step must also finish within the time that its
// round trips and syncs can take.

const (
	// calmStepLimit is the time allowed for one request or push. A round trip takes at most 0.6 ms
	// and a sync 1 ms. Most periodic timers fire every 50 or 100 ms, and the fastest polls every 10 ms.
	calmStepLimit = 10 * time.Millisecond
	// calmRounds is the number of times that each of the calmTrials runs alone.
	calmRounds = 2
	// calmCrowd is the number of trials that run concurrently in the last round.
	calmCrowd = 3
)

var calmTrials = []struct {
	name string
	run  func(*trial)
}{
	{"keys", (*trial).keys},
	{"transactions", (*trial).transactions},
	{"reads across partitions", (*trial).wideReads},
	{"queues", (*trial).queues},
	{"queues across partitions", func(t *trial) { t.wakeWorker(t.eachKey()...) }},
	{"pub/sub", (*trial).pubsub},
	{"bursts", (*trial).burst},
	{"messages from scripts", (*trial).scriptMessages},
	{"messages from transactions", (*trial).transactionMessages},
	{"client tracking", (*trial).tracking},
	{"watches", (*trial).watches},
	{"the change feed", (*trial).feed},
}

// calmPhase runs the calm phase if the run has one, and reports whether the run can continue.
func (w *World) calmPhase() bool {
	if !w.cfg.uses(featureCalm) {
		return true
	}
	w.phase("calm")
	if !w.startLivenessRouter() || !w.awaitWritable() {
		return false
	}
	defer func() {
		w.router.db.Close()
		w.stopRouter()
		w.router = nil
	}()
	// A request may wait for a change of leader, so repeat the trials if there was one.
	for range 5 {
		before := w.placed
		err := w.runCalmTrials()
		if !w.awaitConvergence() {
			return false
		}
		if errors.Is(err, errSlow) && checkTerms(before, w.placed, 0) != nil {
			time.Sleep(2 * time.Second)
			continue
		}
		if err != nil {
			w.fail("without any fault, %v", err)
		}
		w.countEvent("calm phases")
		return err == nil
	}
	w.fail("without any fault, leaders keep moving")
	return false
}

// runCalmTrials runs the trials on random servers, and returns the first error.
func (w *World) runCalmTrials() (err error) {
	c := &livenessCheck{World: w, situation: "without any fault"}
	for _, p := range w.placed.Partitions {
		c.tags = append(c.tags, keyIn(&p))
	}
	c.findServers(nil)
	// Servers connect to each other on first use, which takes many round trips.
	for i := range c.servers {
		if err := c.attempt(i, (*trial).transactionMessages); err != nil {
			return err
		}
	}
	c.stepLimit = calmStepLimit
	rng := w.operator.rng
	run := func(trial int) {
		// The router takes different paths than a node, so it gets a third of the trials.
		i := pick(rng, []int{rng.IntN(len(c.nodes)), rng.IntN(len(c.nodes)), len(c.nodes)})
		if failure := c.attempt(i, calmTrials[trial].run); failure != nil && err == nil {
			err = fmt.Errorf("the trial of %s failed on %s: %w", calmTrials[trial].name, c.servers[i].address, failure)
		}
	}
	for range calmRounds {
		for _, trial := range rng.Perm(len(calmTrials)) {
			time.Sleep(upTo(rng, 100*time.Millisecond)) // start at any point of the timers' periods
			run(trial)
		}
	}
	// Some wake-ups are lost only if two requests overlap. They may also have to queue.
	c.stepLimit *= 2
	for crowd := range slices.Chunk(rng.Perm(len(calmTrials)), calmCrowd) {
		var all sync.WaitGroup
		for _, trial := range crowd {
			all.Go(func() { run(trial) })
		}
		all.Wait()
	}
	return err
}

// wideReads reads all partitions through one server, right after a write through another.
func (t *trial) wideReads() {
	t.expect(t.there, "OK", "set", t.eachKey()[0], "new")
	t.expect(t.here, "[new", append([]string{"mget"}, t.eachKey()...)...)
}

// publishInTransaction publishes a message from a transaction that writes the given keys.
func (t *trial) publishInTransaction(keys []string) {
	t.expect(t.there, "OK", "multi")
	for _, key := range keys {
		t.expect(t.there, "QUEUED", "incr", key)
	}
	t.expect(t.there, "QUEUED", "publish", t.name, "hello")
	t.expect(t.there, "[1", "exec")
	t.expectPush(array("message", t.name, "hello"))
}

// transactionMessages publishes from a transaction without keys, and from one across all partitions.
func (t *trial) transactionMessages() {
	t.expect(t.here, "[subscribe", "subscribe", t.name)
	t.publishInTransaction(nil)
	t.publishInTransaction(t.eachKey())
}

// burst pipelines more messages than fit into one push of the bus.
func (t *trial) burst() {
	const count = 50
	t.expect(t.here, "[subscribe", "subscribe", t.name)
	t.expect(t.there, "PONG", "ping")
	if t.err != nil {
		return
	}
	filler := strings.Repeat("x", usualLimit-10)
	var pipeline []byte
	for i := range count {
		pipeline = resp.AppendCommand(pipeline, []string{"publish", t.name, fmt.Sprint(i, filler)})
	}
	deadline, _ := t.ctx.Deadline()
	t.there.writeRaw(deadline, pipeline)
	for i := range count {
		t.expectPush(fmt.Sprintf("[message %s %dx", t.name, i))
	}
}

// feed follows the change feed until it has reported a write to one partition, and then a write to all.
func (t *trial) feed() {
	feed, err := t.server.db.Feed(t.ctx)
	t.err = err
	await := func(key string) {
		if t.err != nil {
			return
		}
		defer t.checkStep(time.Now(), "the arrival of %s in the feed", key)
		for transaction, err := range feed.Transactions(t.ctx) {
			t.err = err
			if err != nil || strings.Contains(fmt.Sprint(transaction.Commands), key) {
				return
			}
		}
	}
	key := "single-" + t.anyKey()
	t.expect(t.there, "OK", "set", key, "")
	await(key)
	mset := []string{"mset"}
	for _, key := range t.eachKey() {
		mset = append(mset, key, "")
	}
	t.expect(t.there, "OK", mset...)
	await(mset[1])
}
