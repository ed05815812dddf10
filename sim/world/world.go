//go:build faketime

package world

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/tools/history"
	"github.com/prakashpandey/vegadb/sim/seeded"
)

// World is a simulated cluster with its clients.
type World struct {
	cfg            Config
	began          time.Time
	faultRand      *rand.Rand // draws the faults
	net            *simnet.Network
	machines       []*machine
	clients        []*worker
	rec            *history.Recorder
	log            *slog.Logger
	result         *Result
	replicaChecker *replicaChecker
	faultsEnded    bool

	workloads workloads
	skew      skew

	operator        *operator
	outside         seeded.Machine            // runs work that outlives the node that started it, such as its restart
	faultEnders     []func()                  // each ends a fault
	victim          *machine                  // see mayLose
	forgetful       *disk                     // see mayForget
	placed          *wire.ClusterStatus       // when the cluster last converged
	configHistories map[uint32]*configHistory // by group

	observer *observer // nil: no events are recorded
	stage    *stage    // nil: the run has no scenario

	restoring bool // this is the second cluster of a run, which receives the data of the first
	rewound   bool // the disks were set back, so the logs have other entries than the replicaChecker has seen
}

// Run executes a run.
func Run(cfg Config) *Result {
	seeded.Restart(cfg.Seed)
	cfg = cfg.withDefaults()
	bug, _ := mutant.Named(cfg.Mutant)
	mutant.Switch(bug)
	w := newWorld(cfg)
	w.observe()
	switch {
	case cfg.Scenario != nil:
		w.play()
	case cfg.Scale:
		w.scale()
	default:
		w.live()
	}
	w.result.Events = w.observer.all()
	w.stop()
	w.restoreElsewhere()
	w.checkHistory()
	return w.result
}

// newWorld returns a cluster whose machines are still off.
func newWorld(cfg Config) *World {
	w := &World{
		cfg:       cfg,
		began:     time.Now(),
		faultRand: cfg.stream(streamFaults),
		net:       simnet.New(cfg.Seed),
		result:    &Result{Config: cfg},
	}
	w.net.SetDefault(normal)
	w.log = slog.New(&logs{w: w})
	w.rec = history.NewRecorder(w.uniqueClock())
	w.operator = &operator{w: w, rng: w.cfg.random("operator"), network: w.net.Start("10.0.9.1")}
	w.outside = seeded.NewMachine()
	w.configHistories = map[uint32]*configHistory{}
	w.replicaChecker = newReplicaChecker(w)
	statemachine.SimObserver = w.replicaChecker
	for range cfg.Nodes {
		w.addMachine()
	}
	for i := range cfg.Clients {
		w.clients = append(w.clients, &worker{w: w, number: i + 1})
	}
	if cfg.uses(featureArchive) && cfg.uses(featureSerial) { // the nodes need the store at their start
		w.workloads.archives = &archives{user: w.newUser(featureArchive, 0), store: vfs.NewMem()}
	}
	return w
}

// uniqueClock returns a clock for the history on which no two events have the same time.
func (w *World) uniqueClock() func() time.Duration {
	last := time.Duration(0)
	return func() time.Duration {
		last = max(last+1, time.Since(w.began))
		return last
	}
}

// startCluster starts the machines and the clients, and waits until the cluster serves.
func (w *World) startCluster() bool {
	w.phase("birth")
	for _, m := range w.machines {
		m.start()
	}
	if w.cfg.uses(featureForming) {
		if err := w.drillForming(); err != nil {
			w.fail("the first write of the cluster: %v", err)
		}
	}
	if !w.ready() {
		return false
	}
	if len(w.machines) > 1 && !w.cfg.uses(featureTogether) {
		_ = w.operator.set("leaders", "spread") // the run is valid with either placement
	}
	return w.awaitConvergence() && w.runDrills() && w.serves()
}

// live executes all phases.
func (w *World) live() {
	if !w.startCluster() {
		return
	}
	w.startStandby()
	w.phase("safety")
	w.slowEntries()
	safety, cancel := timeLimit(time.Duration(w.cfg.SafetyMs) * time.Millisecond)
	defer cancel()
	go w.injectFaults(safety)
	go w.armTriggeredFaults(safety)
	context.AfterFunc(safety, func() {
		w.heal()
		w.replicaChecker.batches.awaitFinished()
	})
	w.operator.operate(safety)
	w.startWorkloads(safety)
	w.work(safety)
	<-safety.Done()
	if !w.serves() {
		return
	}
	w.phase("placement")
	w.operator.busy.Wait()
	if !w.endsAutoSplits() || !w.awaitConvergence() || !w.serves() {
		return
	}
	w.end()
	w.rewind()
	w.setBackOneNode()
	w.blackouts()
	w.workloads.standby.promote()
}

// end checks the workloads and the replicas of a converged cluster.
func (w *World) end() {
	w.phase("end")
	w.checkWorkloads()
	w.readAll()
	w.replicaChecker.batches.awaitFinished()
	if w.serves() {
		w.verifyAll()
	}
}

// ready waits until all nodes have joined the cluster.
func (w *World) ready() bool {
	limit := time.Duration(w.cfg.LivenessMs) * time.Millisecond
	return w.within(time.Now(), limit, "become ready", w.present(), (*machine).ready)
}

// stop stops everything, so that the judgement of the history takes no time of the nodes.
func (w *World) stop() {
	w.result.Figures.SimulatedMs += time.Since(w.began).Milliseconds()
	if l := w.workloads.standby; l != nil {
		l.stop()
		l.second.stop()
	}
	for _, c := range w.clients {
		if c.client != nil {
			c.client.Close()
		}
	}
	for _, m := range w.machines {
		m.gone = true
		m.kill()
	}
	w.net.Close()
}

func (w *World) phase(name string) { w.log.Info("PHASE " + name) }

// liveness returns a context for what must succeed when there are no faults.
func (w *World) liveness() (context.Context, context.CancelFunc) {
	return timeLimit(time.Duration(w.cfg.LivenessMs) * time.Millisecond)
}

// countEvent counts an event for the figures.
func (w *World) countEvent(what string) { w.result.Figures.Events.add(what, 1) }

// mostBroken limits the length of a report. Later failures mostly follow from the first.
const mostBroken = 5

// fail records a broken promise.
func (w *World) fail(format string, args ...any) {
	if len(w.result.Broken) >= mostBroken {
		return
	}
	text := fmt.Sprintf("at %v: ", time.Since(w.began)) + fmt.Sprintf(format, args...)
	w.log.Error("BROKEN " + text)
	w.result.Broken = append(w.result.Broken, text)
}

// addresses returns the client addresses of all machines.
func (w *World) addresses(port string) (all []string) {
	for _, m := range w.present() {
		all = append(all, m.at(port))
	}
	return all
}

// seeds returns the value of --join.
func (w *World) seeds() string {
	all := w.addresses(peerPort)
	if w.cfg.Scale {
		all = all[:min(len(all), 3)]
	}
	return strings.Join(all, ",")
}

// logs writes the nodes' logs with the simulated time.
type logs struct {
	w     *World
	attrs string
}

func (l *logs) Enabled(_ context.Context, level slog.Level) bool {
	return l.w.cfg.Verbose || level >= slog.LevelInfo
}

func (l *logs) Handle(_ context.Context, r slog.Record) error {
	l.w.observer.logged(&r)
	l.w.countAutoSplit(&r)
	line := fmt.Sprintf("%11.6f %-5v%s %s", time.Since(l.w.began).Seconds(), r.Level, l.attrs, r.Message)
	for a := range r.Attrs {
		line += " " + a.String()
	}
	if r.Level >= slog.LevelInfo { // the same events with and without Verbose
		l.w.result.log(line)
	}
	if l.w.cfg.Verbose {
		fmt.Fprintln(os.Stderr, line)
	}
	l.w.checkComparison(r.Message, line)
	return nil
}

func (l *logs) WithAttrs(attrs []slog.Attr) slog.Handler {
	more := *l
	for _, a := range attrs {
		more.attrs += " " + a.String()
	}
	return &more
}

func (l *logs) WithGroup(string) slog.Handler { return l }

// attribute returns the value of a record's attribute, or the zero Value.
func attribute(r *slog.Record, key string) slog.Value {
	for a := range r.Attrs {
		if a.Key == key {
			return a.Value
		}
	}
	return slog.Value{}
}

// timeLimit returns a context that ends after d, and not with a phase of the run.
func timeLimit(d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), d)
}
