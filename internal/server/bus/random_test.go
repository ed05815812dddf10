package bus

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

var extraSeeds = flag.Uint64("seeds", 0, "number of additional seeds for the randomized tests")

const (
	partitions = 4
	faultKinds = 10
)

func forSeeds(t *testing.T, count uint64, run func(*testing.T, uint64)) {
	for seed := range count + *extraSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { run(t, seed) }) })
	}
}

// runFaults publishes a sequence of causally ordered messages, each through a random server or
// through the log, while it injects random faults. Every subscriber must receive all confirmed
// messages in order, or a prefix of them if it was disconnected. Five seconds after each fault,
// every server must accept subscribers and messages again.
func runFaults(t *testing.T, seed uint64) {
	// Each kind of first fault meets each size within faultKinds*len(sizes) seeds. Among the first seeds,
	// only the one that restarts all nodes has twelve, because such a run is expensive.
	sizes := []int{3, 5, 6, 3, 3, 3, 3, 5, 3, 12}
	c := newCluster(t, seed, sizes[(seed+seed/faultKinds)%uint64(len(sizes))], 2)
	all := c.all()
	for partition := range partitions {
		c.leaders[partition] = c.intN(c.nodes)
	}
	c.subscribe(all...)
	ctx, stop := context.WithCancel(t.Context())
	var publisher sync.WaitGroup
	publisher.Go(func() {
		for ctx.Err() == nil {
			time.Sleep(time.Duration(c.intN(200)) * time.Millisecond)
			c.turn <- struct{}{}
			_ = c.publishNext(c.intN(len(all)), true) // a fault may make it fail
			<-c.turn
		}
	})
	// The first fault depends only on the seed, so that the first seeds cover all kinds.
	for _, kind := range []uint64{seed, uint64(c.intN(faultKinds)), uint64(c.intN(faultKinds))} {
		mayDisconnect := c.injectFault(kind, all)
		c.heal()
		time.Sleep(5 * time.Second)
		for _, i := range all {
			s := c.server(i)
			if locked(c, func() bool { return s.disconnected }) && !slices.Contains(mayDisconnect, i) {
				t.Errorf("server %d disconnected its subscriber even though it could have caught up", i)
			}
			if _, err := c.publish(i, "probe"); err != nil {
				t.Errorf("Publish at server %d, five seconds after the fault: %v", i, err)
			}
		}
		c.subscribe(all...)
	}
	stop()
	publisher.Wait()
	c.checkSubscribers()
}

// checkSubscribers waits for late messages, and then checks what each subscriber has received.
func (c *cluster) checkSubscribers() {
	time.Sleep(2 * time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.subscribers {
		if i := slices.IndexFunc(s.received, func(m string) bool { return slices.Contains(s.forbidden, m) }); i >= 0 {
			c.t.Errorf("a subscriber at server %d received the old message %s", s.at, s.received[i])
		}
		want := slices.DeleteFunc(slices.Clone(c.confirmed), func(m string) bool {
			n, _ := strconv.Atoi(m)
			return n <= s.after
		})
		// Ignore the other messages, which may or may not have been delivered.
		got := slices.DeleteFunc(s.received, func(m string) bool { return !slices.Contains(want, m) })
		if s.disconnected {
			want = want[:min(len(got), len(want))]
		}
		if !slices.Equal(got, want) {
			c.t.Errorf("a subscriber at server %d received %q, want %q", s.at, got, want)
		}
	}
}

// publishNext publishes the next numbered message, after all confirmed ones. If via is a node and
// mayUseScript is set, the message may come from a script.
func (c *cluster) publishNext(via int, mayUseScript bool) (err error) {
	c.mu.Lock()
	s := c.servers[via]
	isPaused := time.Now().Before(s.resumeAt)
	c.sent++
	partition := c.random.IntN(partitions)
	leader := c.servers[c.leaders[partition]]
	token := uint64(c.sent) << 20
	payload := fmt.Sprint(c.sent)
	c.mu.Unlock()
	isScript := mayUseScript && via < c.nodes && c.intN(2) == 0
	switch {
	case isPaused:
		return ErrIsolated
	case isScript && c.intN(4) == 0: // the script does not write
		s.Announce(token, []wire.Message{message(payload)})
		_, err = Wait(c.t.Context(), func(done Done) { s.Await(token, done) })
	case isScript:
		if err = c.commit(leader, partition, token, payload); err != nil {
			_, err = Wait(c.t.Context(), func(done Done) { leader.Await(0, done) }) // the client retries
		}
	default:
		if err = s.Fence(c.t.Context()); err == nil {
			_, err = c.publish(via, payload)
		}
	}
	if err == nil {
		locked(c, func() bool { c.confirmed = append(c.confirmed, payload); return true })
	}
	return err
}

// injectFault injects a fault of the given kind, and returns the servers that may disconnect their subscribers
// because of it. The caller must heal the network afterward.
func (c *cluster) injectFault(kind uint64, all []int) (mayDisconnect []int) {
	victim := c.intN(len(all))
	long := lossTimeout + time.Duration(c.intN(40))*time.Second
	switch kind % faultKinds {
	case 0:
		c.start(victim)
	case 1:
		// Cut a single link. The victim can still catch up through the other nodes.
		c.isolate(6*time.Second, victim, c.intN(len(all)))
		return nil
	case 2:
		c.isolate(lossTimeout/2, victim, all...)
		return nil
	case 3:
		c.burst(victim)
		return nil
	case 4:
		c.isolate(long, victim, all...)
	case 5:
		// A node and a router form a minority, whose last records reach no other node.
		minority := []int{c.intN(c.nodes), c.nodes}
		for _, i := range slices.DeleteFunc(slices.Clone(all), func(i int) bool { return slices.Contains(minority, i) }) {
			c.cutLinks(i, minority...)
		}
		c.server(c.nodes).Publish(message("unconfirmed"), func(int64, error) {})
		time.Sleep(long)
		return minority
	case 6:
		// Each pause is shorter than retireAge, and the process runs only briefly in between. The
		// victim misses a single message, which no later message refers to.
		c.turn <- struct{}{}
		defer func() { <-c.turn }()
		c.cutLinks(victim, all...)
		_ = c.publishNext((victim+1)%len(all), false)
		for range 1 + c.intN(3) {
			c.pause(retireAge*4/5, victim)
			time.Sleep(tickInterval)
		}
	case 7:
		// All nodes but the last lose power, and with it the end of their logs. They accept new
		// subscribers before they hear from the survivor, which no longer has its oldest records.
		survivor := c.nodes - 1
		c.turn <- struct{}{}
		defer func() { <-c.turn }()
		c.burst(survivor)
		c.cutLinks(survivor, all...)
		for _, i := range all[:survivor] {
			c.start(i)
		}
		c.mu.Lock()
		c.index /= 2
		c.log = nil
		c.term++
		c.mu.Unlock()
		c.subscribe(all[:survivor]...)
		time.Sleep(lossTimeout)
		return all
	case 8:
		c.runBesideSlowNode(true, func([]int) { time.Sleep(lossTimeout) })
		return nil
	case 9:
		time.Sleep(time.Second) // let the log grow
		c.turn <- struct{}{}
		defer func() { <-c.turn }()
		c.restartAll()
		return all
	}
	return []int{victim}
}

func (c *cluster) within(limit time.Duration, what string, f func()) {
	began := time.Now()
	f()
	if took := time.Since(began); took > limit {
		c.t.Errorf("%s took %v, want at most %v", what, took, limit)
	}
}

// runClients publishes through the given servers. Each message must be confirmed within limit, and
// must reach their subscribers within limit afterward. Most messages travel alone, because other
// traffic would hide a lost wake-up.
func (c *cluster) runClients(servers []int, limit time.Duration, withBursts bool) {
	pick := func() int { return servers[c.intN(len(servers))] }
	for range 25 {
		time.Sleep(time.Duration(c.intN(30000)) * time.Microsecond)
		var others sync.WaitGroup
		if withBursts && c.intN(8) == 0 {
			// The burst exceeds a node's history, and keeps the sender busy enough to send in rounds.
			s := c.server(pick())
			m := wire.Message{Channel: []byte("burst"), Payload: make([]byte, 2<<10)}
			for range 60 {
				others.Go(func() {
					for range 3 {
						c.within(limit, "a message of a burst", func() {
							if _, err := Wait(c.t.Context(), func(done Done) { s.Publish(m, done) }); err != nil {
								c.t.Errorf("Publish: %v", err)
							}
						})
					}
				})
			}
		}
		via := pick()
		c.within(limit, fmt.Sprint("a message through server ", via), func() {
			if err := c.publishNext(via, true); err != nil {
				c.t.Errorf("publishing through server %d: %v", via, err)
			}
		})
		others.Wait()
		time.Sleep(limit)
		c.mu.Lock()
		for _, i := range servers {
			s := c.servers[i]
			if slices.Contains(c.subscribers, s.subscriber) && !slices.Contains(s.received, fmt.Sprint(c.sent)) {
				c.t.Errorf("server %d lacks message %d after %v (disconnected: %v)", i, c.sent, limit, s.disconnected)
			}
		}
		c.mu.Unlock()
	}
}

// runBesideSlowNode makes a node slow while f runs, and passes the other servers to f. If the slow
// node publishes too, its records reach the other nodes at different times.
func (c *cluster) runBesideSlowNode(publishes bool, f func(healthy []int)) {
	slow := c.intN(c.nodes)
	c.mu.Lock()
	for partition := range partitions {
		if c.leaders[partition] == slow {
			c.leaders[partition] = (slow + 1) % c.nodes
		}
	}
	c.mu.Unlock()
	c.setSlow(slow, true)
	defer c.setSlow(slow, false)
	time.Sleep(staleTimeout) // until every server has noticed
	ctx, stop := context.WithCancel(c.t.Context())
	var publisher sync.WaitGroup
	publisher.Go(func() {
		for publishes && ctx.Err() == nil {
			_, _ = c.publish(slow, "slow") // only its effect on the others matters
		}
	})
	f(slices.Delete(c.all(), slow, slow+1))
	stop()
	publisher.Wait()
}

// all returns the indexes of all servers.
func (c *cluster) all() (servers []int) {
	for i := range c.servers {
		servers = append(servers, i)
	}
	return servers
}

// replicas returns the nodes that apply a partition's entries: its leader and the next two.
func (c *cluster) replicas(partition int) (nodes []int) {
	leader := locked(c, func() int { return c.leaders[partition] })
	for i := range min(3, c.nodes) {
		nodes = append(nodes, (leader+i)%c.nodes)
	}
	return nodes
}

// commit publishes a message as a script on node s does. The script writes to the partition first,
// and to a random number of the following partitions.
func (c *cluster) commit(s *server, first int, token uint64, payload string) error {
	if c.intN(2) == 0 {
		s.Expect(token)
	}
	parts := 1 + c.intN(2)*c.intN(partitions)
	for part := range parts {
		e := committedEntry{partition: (first + part) % partitions, at: time.Now()}
		e.Announcement = wire.Announcement{Token: token, Part: uint64(part), Parts: uint64(parts)}
		e.Messages = []wire.Message{message(payload)}
		c.mu.Lock()
		c.index++
		e.logEntry = logEntry{c.index, c.term}
		c.log = append(c.log, e)
		c.mu.Unlock()
		for _, i := range c.replicas(e.partition) {
			time.Sleep(time.Duration(c.intN(20)) * time.Microsecond)
			c.applyAt(i, e, false)
		}
	}
	_, err := Wait(c.t.Context(), func(done Done) { s.Await(token, done) })
	return err
}

// restartAll restarts every node. Subscribers arrive while the replicas are replaying their logs,
// whose last entries have to wait for an election.
func (c *cluster) restartAll() {
	for i := range c.nodes {
		c.start(i)
	}
	c.mu.Lock()
	c.term++
	log := c.log
	c.mu.Unlock()
	replay := func(entries []committedEntry) {
		for _, e := range entries {
			for _, i := range c.replicas(e.partition) {
				c.applyAt(i, e, true)
			}
		}
	}
	early := c.intN(max(len(log), 1))
	replay(log[:early])
	c.subscribe(c.all()[:c.nodes]...)
	replay(log[early:])
}
