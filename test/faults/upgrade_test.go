//go:build unix && long

package faults

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// This file tests rolling upgrades from the release given by -older to the current build. The
// cluster version rises only after all nodes have been upgraded. Until then, no write may behave in
// a way that an old node could not replay.
//
// The cluster version is a number that determines how nodes execute log entries. The nodes are real
// server processes, and a router is a proxy in front of them. scenario.run and Torment run clients
// while a nemesis, a goroutine that injects faults, disrupts the cluster. They then check the
// recorded requests and replies for lost writes and stale reads. A clustertest.Heal is the function
// that ends a fault, and serves here as one step of an upgrade.

// This test uses the same clients and history checker as "vega-client check".
func TestRollingUpgrade_FailsNoRequestsUnderLoad(t *testing.T) {
	if *olderServer == "" {
		t.Skip("only with -older: see make test-upgrade")
	}
	options := threeNodes
	options.Server = *olderServer
	options.Sessions = true
	_, r := scenario{
		options: options, workload: lincheck.Workload{Levels: allLevels, Timeout: 20 * time.Second},
		faults: []clustertest.Fault{clustertest.RollingUpgrade(clustertest.Server(t))},
		count:  1,
	}.run(t)
	if r.Failed > 0 || r.Unknown > 0 {
		t.Errorf("%d operations failed and %d have an unknown outcome, want 0 because a majority was "+
			"always available", r.Failed, r.Unknown)
	}
}

// newWrites lists one request for each write that was added or changed after
// clusterversion.Oldest. KEY is replaced by a fresh key. Add a row whenever you add a command, an
// option or a command.Fix.
var newWrites = []newWrite{}

// A newWrite is a write whose behavior depends on the cluster version.
type newWrite struct {
	version        clusterversion.Version
	name           string
	setup, request []string
	// read is the command that reads the key back. before is its reply if the request ran below
	// version, and after is its reply otherwise. A missing key reads as "".
	read, before, after string
	isFix               bool // older versions also execute the request
	// newError is part of the error that the request returns from version on. It is empty if the
	// request succeeds.
	newError string
}

// An upgrade is a cluster that is being upgraded to the next release while clients send newWrites.
type upgrade struct {
	t                 *testing.T
	cluster           *clustertest.Cluster
	newBinary         string
	oldVersion        clusterversion.Version
	router            string      // address of a router that runs the new release
	lastNodeUpgrading atomic.Bool // set once the last node starts upgrading

	mu       sync.Mutex
	expected map[string]expectedKey // guarded by mu
	outcomes map[string]int         // count per write and outcome; guarded by mu
}

type expectedKey struct{ read, want string }

// The cluster is upgraded node by node under load, with crashes and a rollback along the way.
// Writes that need the new cluster version must not take their new effect until the last node is
// upgraded, and all replicas must agree at the end. An old and a new router stay up throughout.
func TestRollingUpgrade_WithKillsAndARollbackKeepsNewWritesOutUntilTheEnd(t *testing.T) {
	if *olderServer == "" {
		t.Skip("only with -older: see make test-upgrade")
	}
	options := threeNodes
	options.Server = *olderServer
	options.Sessions = true
	u := &upgrade{t: t, newBinary: clustertest.Server(t), expected: map[string]expectedKey{},
		outcomes: map[string]int{}}
	routerProgram := clustertest.Router(t)
	u.cluster = clustertest.Start(t, options)
	status, err := u.cluster.Status(waitCtx(t))
	if err != nil {
		t.Fatal(err)
	}
	u.oldVersion = clusterversion.Version(status.PeerProtocol)
	u.router = u.startRouter(routerProgram)
	// make test-upgrade builds the old router next to the old server.
	oldRouter := u.startRouter(filepath.Join(filepath.Dir(*olderServer), "vega-router"))

	ctx, stop := context.WithCancel(t.Context())
	var senders sync.WaitGroup
	for _, addr := range u.addresses() {
		senders.Go(func() { u.sendNewWrites(ctx, addr) })
	}
	for _, router := range []string{oldRouter, u.router} {
		senders.Go(func() { u.countThrough(ctx, router) })
	}
	// Present the steps to the nemesis as a single fault, which runs the next step each time that
	// it is healed.
	steps := u.steps()
	next := clustertest.Fault{Name: "next step",
		Inject: func(context.Context, *clustertest.Cluster, *rand.Rand) (clustertest.Heal, error) {
			step := steps[0]
			steps = steps[1:]
			return step, nil
		}}
	seed := cmp.Or(*seedFlag, suite.Seed(t))
	load := lincheck.Workload{Seed: seed, Levels: allLevels, Pause: 2 * time.Millisecond}
	u.cluster.Torment(t, load, 20*time.Minute,
		clustertest.Nemesis{Seed: seed, Faults: []clustertest.Fault{next}, Count: len(steps)})
	stop()
	senders.Wait()
	t.Logf("from version %d to %d: %v", u.oldVersion, clusterversion.Newest, u.outcomes)
	u.checkReplicas()
}

// steps returns the steps of the upgrade, in order.
func (u *upgrade) steps() []clustertest.Heal {
	a := u.cluster.Node(1)
	b := u.cluster.Node(2)
	c := u.cluster.Node(3)
	return []clustertest.Heal{
		u.crash(a, *olderServer),
		u.crash(a, u.newBinary), // the new build replays the old build's log
		u.crash(b, *olderServer),
		u.restart(b, u.newBinary),
		u.leadAll(a),
		u.expectRejections(c, a, b),
		u.crash(c, *olderServer), // the old build catches up from the new build

		u.crash(a, *olderServer), // rollback: the old build replays the new build's log
		u.restart(b, *olderServer),
		u.restart(b, u.newBinary),
		u.restart(c, u.newBinary),
		u.leadAll(a), // new nodes forward to an old leader
		u.expectRejections(a, b, c),

		// Upgrade the last node. From here on, the new behavior is allowed and rollback is not.
		func(context.Context) error { u.lastNodeUpgrading.Store(true); return nil },
		u.restart(a, u.newBinary),
		u.expectAcceptance,
		u.crash(b, u.newBinary),
		u.expectNoDowngrade(c),
		u.crash(a, u.newBinary),
	}
}

// restart returns a step that restarts n with the given binary and waits for the cluster to settle.
func (u *upgrade) restart(n *clustertest.Node, program string) clustertest.Heal {
	return func(ctx context.Context) error {
		u.cluster.Event("restarting %s with %s", n, program)
		return cmp.Or(n.Upgrade(ctx, program), u.cluster.WaitSettled(ctx))
	}
}

// crash is like restart, but kills the node first.
func (u *upgrade) crash(n *clustertest.Node, program string) clustertest.Heal {
	return func(ctx context.Context) error {
		n.Kill()
		return u.restart(n, program)(ctx)
	}
}

// leadAll returns a step that makes n the leader of all partitions.
func (u *upgrade) leadAll(n *clustertest.Node) clustertest.Heal {
	return func(ctx context.Context) error {
		return clustertest.Poll(ctx, func() error {
			id, idErr := n.ID()
			status, err := u.cluster.Status(ctx)
			for _, p := range status.Partitions {
				if p.Leader != id {
					transfer := wire.AdminRequest{Op: wire.AdminTransfer, Partition: &p.Number, Node: id}
					err = errors.Join(err, u.cluster.Command(ctx, transfer, nil))
				}
			}
			return errors.Join(idErr, err)
		})
	}
}

// expectRejections returns a step that waits until the upgraded nodes and the router reject new
// writes with an error that names the old node.
func (u *upgrade) expectRejections(old *clustertest.Node, upgraded ...*clustertest.Node) clustertest.Heal {
	addresses := []string{u.router}
	for _, n := range upgraded {
		addresses = append(addresses, n.Addr)
	}
	return func(ctx context.Context) error {
		status, err := u.cluster.Status(ctx)
		at := slices.IndexFunc(status.Nodes, func(n wire.NodeStatus) bool { return n.Addr == old.Addr })
		if err != nil || at < 0 {
			return fmt.Errorf("%s is missing from the cluster status: %w", old, err)
		}
		return u.expectReplies(ctx, addresses, func(w *newWrite, reply string) bool {
			named := strings.HasSuffix(reply, ": upgrade node "+status.Nodes[at].Name)
			// A fix is not rejected. It keeps its old behavior until the cluster version rises.
			return named || w.isFix
		})
	}
}

func (u *upgrade) expectAcceptance(ctx context.Context) error {
	return u.expectReplies(ctx, u.addresses(), (*newWrite).ranAsNew)
}

// expectReplies sends the newWrites to each address until ok accepts all replies.
func (u *upgrade) expectReplies(
	ctx context.Context, addresses []string, ok func(w *newWrite, reply string) bool,
) error {
	return clustertest.Poll(ctx, func() error {
		for _, addr := range addresses {
			for _, w := range newWrites {
				if w.version <= u.oldVersion {
					continue
				}
				if reply := u.send(ctx, addr, &w); !ok(&w, reply) {
					return fmt.Errorf("%s: unexpected reply to the %s: %q", addr, w.name, reply)
				}
			}
		}
		return nil
	})
}

// expectNoDowngrade returns a step that starts the old build after the cluster version has been
// raised. The old build must not become ready, and must leave the data directory usable.
func (u *upgrade) expectNoDowngrade(n *clustertest.Node) clustertest.Heal {
	return func(ctx context.Context) error {
		if u.oldVersion == clusterversion.Newest {
			return nil
		}
		n.Kill()
		starting, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		if n.Upgrade(starting, *olderServer) == nil {
			return fmt.Errorf("%s became ready with the old build after the cluster version was raised", n)
		}
		u.t.Logf("last log lines of the old build:\n%s", n.Log(2))
		return u.crash(n, u.newBinary)(ctx)
	}
}

// startRouter starts a router that stays up until the test ends, and returns its address.
func (u *upgrade) startRouter(program string) string {
	router, err := clustertest.NewDaemon(u.t.TempDir())
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(func() { _ = router.Close() })
	nodes := strings.Join(u.addresses()[:len(u.cluster.Nodes())], ",")
	router.Command = []string{program, "--cluster", nodes, "--addr", router.Addr, "--admin-addr=127.0.0.1:0"}
	if err := router.Start(waitCtx(u.t)); err != nil {
		u.t.Fatal(err)
	}
	return router.Addr
}

// countThrough sends pipelines that increment a counter through a router until ctx ends. Every
// increment must run once and in order, whichever format carries it and however often it is retried.
func (u *upgrade) countThrough(ctx context.Context, router string) {
	const script = "return redis.call('INCR', KEYS[1])"
	conn, err := (&redis.Server{Address: router, Timeout: waitLimit}).Dial(u.t.Context())
	if err != nil {
		u.t.Error(err)
		return
	}
	defer conn.Close()
	key := "counter:" + router
	var last int64
	var failed int64 // increments since last whose outcome is unknown
	for timeutil.Sleep(ctx, 10*time.Millisecond) {
		conn.Send("INCR", key)
		conn.Send("INCR", key)
		conn.Send("EVAL", script, "1", key)
		conn.Send("INCR", key)
		replies, err := conn.AwaitReplies(4)
		if replies == nil {
			u.t.Errorf("the router at %s did not reply: %v", router, err)
			return
		}
		for _, reply := range replies {
			if reply.Err() != nil {
				failed++
				continue
			}
			if reply.N <= last || reply.N > last+failed+1 {
				u.t.Errorf("the counter at %s went from %d to %d after %d errors", router, last, reply.N, failed)
			}
			last = reply.N
			failed = 0
		}
	}
	if last == 0 || failed > 0 {
		u.t.Errorf("the router at %s counted to %d and then returned %d errors, want it to work", router, last, failed)
	}
	u.t.Logf("the router at %s counted to %d", router, last)
}

// addresses returns the addresses of the nodes, followed by the router's address.
func (u *upgrade) addresses() (all []string) {
	for _, n := range u.cluster.Nodes() {
		all = append(all, n.Addr)
	}
	return append(all, u.router)
}

func (u *upgrade) sendNewWrites(ctx context.Context, addr string) {
	for timeutil.Sleep(ctx, 50*time.Millisecond) {
		for _, w := range newWrites {
			if w.version > u.oldVersion {
				u.send(ctx, addr, &w)
			}
		}
	}
}

// ranAsNew reports whether reply shows the behavior of the new cluster version.
func (w *newWrite) ranAsNew(reply string) bool {
	if w.newError == "" {
		return reply == "OK"
	}
	return strings.Contains(reply, w.newError)
}

// send sends w with a fresh key and records the value that the key must have afterward. It returns
// the error text, or "OK".
func (u *upgrade) send(ctx context.Context, addr string, w *newWrite) (reply string) {
	key := "new:" + cryptorand.Text()
	do := func(request []string) error {
		request = slices.Clone(request)
		request[slices.Index(request, "KEY")] = key
		_, err := (&redis.Server{Address: addr, Timeout: 20 * time.Second}).Do(ctx, request...)
		return err
	}
	if w.setup != nil {
		if err := do(w.setup); err != nil {
			return err.Error()
		}
	}
	reply = "OK"
	if err := do(w.request); err != nil {
		reply = err.Error()
	}

	outcome := ""
	want := w.before
	switch {
	case w.ranAsNew(reply):
		outcome = "ran as new"
		want = w.after
		if !u.lastNodeUpgrading.Load() {
			u.t.Errorf("%s: the %s returned %q before the last node was upgraded, want the old "+
				"behavior or a rejection", addr, w.name, reply)
		}
	case reply == "OK":
		outcome = "ran as before"
	case strings.Contains(reply, "needs cluster version"):
		outcome = "refused"
	case unknownToOldBuild.MatchString(reply):
		outcome = "rejected by an old node"
	default:
		return reply // a node was down, so the outcome is unknown
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.expected[key] = expectedKey{w.read, want}
	u.outcomes[w.name+" "+outcome]++
	return reply
}

var unknownToOldBuild = regexp.MustCompile(
	`(?i)unknown (redis )?command|wrong number of arg|syntax error`)

// checkReplicas checks on every node that each key written by newWrites matches the reply that its
// write received. It then compares the replicas with each other.
func (u *upgrade) checkReplicas() {
	t := u.t
	for _, n := range u.cluster.Nodes() {
		conn, err := (&redis.Server{Address: n.Addr, Timeout: waitLimit}).Dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.Do("VEGA", "CONSISTENCY", "LOCAL"); err != nil {
			t.Fatal(err)
		}
		err = clustertest.Poll(waitCtx(t), func() error { // a follower may lag
			for key, e := range u.expected {
				if got, err := conn.Do(e.read, key); err != nil || string(got.Bulk) != e.want {
					return fmt.Errorf("%s %s = %q, %v; want %q", e.read, key, got.Bulk, err, e.want)
				}
			}
			return nil
		})
		if err != nil {
			t.Errorf("checking the keys on %s: %v", n, err)
		}
	}
	if code, output := vegaClient(t, u.cluster, "cluster", "verify"); code != 0 {
		t.Errorf("cluster verify exited with code %d, want 0: %s", code, output)
	}
}
