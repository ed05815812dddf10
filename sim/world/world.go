//go:build simulated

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
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/sim/seeded"
)

// World holds the state of one simulation: the machines of a cluster, its network, its clients and
// operator, and the checkers that observe them. It needs no locks, because the seeded runtime runs
// one goroutine at a time and never preempts it.
type World struct {
	cfg            Config
	began          time.Time
	faultRand      *rand.Rand // the source of randomness for faults
	net            *simnet.Network
	machines       []*machine
	clients        []*worker
	rec            *lincheck.Recorder
	log            *slog.Logger
	result         *Result
	replicaChecker *replicaChecker
	faultsEnded    bool
	disturbed      bool // whether there has been any fault
	buffersRanOut  bool // whether a server has closed a connection because of buffer-limit

	workloads workloads
	skew      skew

	operator        *operator
	outside         seeded.Machine            // runs work that must outlive a node, such as its restart
	faultEnders     []func()                  // called by heal to end the active faults
	victim          *machine                  // the only machine that may lose its data
	forgetful       *disk                     // the only disk that may lose unsynced data
	placed          *wire.ClusterStatus       // the status when the cluster last converged
	configHistories map[uint32]*configHistory // by group

	router       *server  // the router for the liveness check; nil if the run has no such check
	stopRouter   func()   // stops that router
	routerHosts  []string // the addresses of all routers that have been started
	routerKilled bool     // whether any of them has been killed
	attempts     int      // number of trials that liveness checks have started

	epidemic *epidemic // the sickness that persists during the random faults, or nil

	longestOutage time.Duration // including an outage that is in progress
	busyUntil     time.Time     // when throttle starts to delay the workloads again
	stirred       chan struct{} // closed to wake the workloads that throttle delays

	replaceAfter time.Duration // the replace-after setting of an unattended run; otherwise zero

	observer *observer    // nil if events are not recorded
	scenario *scenarioRun // nil if the run has no scenario

	restoring bool // whether this is a second cluster that receives the data of the first
	// receivesDatabases is set if the data to restore may have keys in high databases.
	receivesDatabases bool
	rewound           bool // whether the disks were rolled back, which invalidates the replicaChecker's state
	// blackoutsEnded is when the blackouts phase ended, or zero if it has not.
	blackoutsEnded time.Time
}

// Run simulates a cluster as specified by cfg and returns the result. If cfg names a mutant (a
// deliberately introduced bug), the nodes run with that bug enabled.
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
		w.runPhases()
	}
	w.result.Events = w.observer.all()
	w.stop()
	w.restoreElsewhere()
	w.checkHistory()
	return w.result
}

// newWorld returns a world whose machines have not been started yet.
func newWorld(cfg Config) *World {
	w := &World{
		cfg:       cfg,
		began:     time.Now(),
		faultRand: cfg.stream(streamFaults),
		net:       simnet.New(cfg.Seed),
		result:    &Result{Config: cfg},
		stirred:   make(chan struct{}),
	}
	w.net.SetDefault(normal)
	w.log = slog.New(&logHandler{w: w})
	w.rec = lincheck.NewRecorder(w.uniqueClock())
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
	if cfg.uses(featureArchive) && cfg.uses(featureSerial) { // the nodes need the object store at startup
		w.workloads.archives = &archives{user: w.newUser(featureArchive, 0), store: vfs.NewMem()}
	}
	return w
}

// uniqueClock returns a strictly increasing clock, so that no two events in the history have the
// same timestamp.
func (w *World) uniqueClock() func() time.Duration {
	last := time.Duration(0)
	return func() time.Duration {
		last = max(last+1, time.Since(w.began))
		return last
	}
}

// startCluster starts the machines, runs the drills that are enabled for this run, connects the
// clients, and waits until the cluster is serving requests. It reports whether all of these steps
// succeeded.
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
	return w.awaitConvergence() && w.calmPhase() && w.runDrills() && w.awaitWritable()
}

// runPhases executes all phases of a regular run, as described in the package documentation. In the
// "safety" phase, the workloads run while faults are injected. The faults are then healed, and the
// cluster must converge and pass the final checks.
func (w *World) runPhases() {
	if !w.startCluster() {
		return
	}
	checksLiveness := w.cfg.uses(featureLiveness) || w.cfg.uses(featureOutages)
	hasSickNodes := w.cfg.uses(featureSick) && w.cfg.Nodes >= 3
	if (checksLiveness || hasSickNodes || w.hasBlackouts()) && !w.startLivenessRouter() {
		return
	}
	if hasSickNodes && !w.sickNodes() {
		return
	}
	if w.hasBlackouts() && !w.blackouts() {
		return
	}
	w.leaveUnattended()
	w.startStandby()
	w.phase("safety")
	w.slowEntries()
	safety, endSafety := context.WithCancel(context.Background())
	defer endSafety()
	go w.armTriggeredFaults(safety)
	w.operator.operate(safety)
	w.startWorkloads(safety)
	w.workloads.running.Go(func() { w.work(safety) })
	if w.cfg.uses(featureOutages) {
		w.injectOutages()
	} else {
		time.AfterFunc(milliseconds(int64(w.cfg.SafetyMs)), endSafety)
		w.injectFaults(safety)
		<-safety.Done()
	}
	endSafety()
	w.heal()
	w.epidemic.checkAfterFaults()
	go w.replicaChecker.txns.awaitFinished()
	if w.cfg.uses(featureLiveness) {
		w.correctClocks()
		w.checkLiveness("after the random faults")
	}
	if !w.awaitWritable() {
		return
	}
	w.phase("placement")
	w.operator.busy.Wait()
	if !w.finishAutoSplits() || !w.awaitConvergence() || !w.awaitWritable() {
		return
	}
	w.runFinalChecks()
	if checksLiveness && !w.failOneMore() {
		return
	}
	w.rewind()
	w.rollBackOneNode()
	w.workloads.standby.promote()
}

// runFinalChecks checks the workloads and the replicas after the cluster has converged.
func (w *World) runFinalChecks() {
	w.phase("end")
	w.checkWorkloads()
	w.readAll()
	w.replicaChecker.txns.awaitFinished()
	if w.awaitWritable() {
		w.verifyAll()
	}
}

// ready waits until all nodes have joined the cluster. It fails the run and returns false if that
// takes too long.
func (w *World) ready() bool {
	limit := time.Duration(w.cfg.LivenessMs) * time.Millisecond
	return w.within(time.Now(), limit, "become ready", w.present(), (*machine).ready)
}

// stop shuts down all clients and nodes, so that they do not keep running while the history is
// checked.
func (w *World) stop() {
	w.result.Figures.SimulatedMs += time.Since(w.began).Milliseconds()
	if l := w.workloads.standby; l != nil {
		l.stop()
		l.second.stop()
	}
	if w.router != nil {
		w.stopRouter()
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

// phase announces the start of a phase of the run.
func (w *World) phase(name string) {
	w.observer.add(0, Phase(name))
	w.log.Info("PHASE " + name)
}

// liveness returns a context for operations that must succeed once there are no faults. It times
// out after Config.LivenessMs.
func (w *World) liveness() (context.Context, context.CancelFunc) {
	return timeLimit(time.Duration(w.cfg.LivenessMs) * time.Millisecond)
}

// faultCount returns the number of faults that have been injected so far.
func (w *World) faultCount() (n int) {
	for _, count := range w.result.Figures.Faults {
		n += int(count)
	}
	return n
}

// countEvent records an event in the run's statistics.
func (w *World) countEvent(what string) { w.result.Figures.Events.add(what, 1) }

// maxFailures limits the number of failures in a report. Later failures are usually consequences of
// the first one.
const maxFailures = 5

// fail records a violated guarantee, which makes the run fail. It does not stop the caller.
func (w *World) fail(format string, args ...any) {
	if len(w.result.Broken) >= maxFailures {
		return
	}
	text := fmt.Sprintf("at %v: ", time.Since(w.began)) + fmt.Sprintf(format, args...)
	w.log.Error("BROKEN " + text)
	w.result.Broken = append(w.result.Broken, text)
}

// addresses returns the address of the given port on each present machine.
func (w *World) addresses(port string) (all []string) {
	for _, m := range w.present() {
		all = append(all, m.at(port))
	}
	return all
}

// seeds returns the value of the nodes' --join flag.
func (w *World) seeds() string {
	all := w.addresses(peerPort)
	if w.cfg.Scale {
		all = all[:min(len(all), 3)]
	}
	return strings.Join(all, ",")
}

// logHandler is the slog.Handler for the nodes and the simulator. It stamps each record with the
// simulated time, and passes it to the result and to the checkers that watch the logs.
type logHandler struct {
	w     *World
	attrs string
}

func (l *logHandler) Enabled(_ context.Context, level slog.Level) bool {
	// Logging reads the clock, which must not make a verbose run differ. Handle undoes the setting.
	seeded.IgnoreClockReads(l.w.cfg.Verbose && level < slog.LevelInfo)
	return l.w.cfg.Verbose || level >= slog.LevelInfo
}

func (l *logHandler) Handle(_ context.Context, r slog.Record) error {
	defer seeded.IgnoreClockReads(false)
	l.w.countAutoSplit(&r)
	if attribute(&r, "reason").String() == "buffer_limit" {
		l.w.buffersRanOut = true
	}
	line := fmt.Sprintf("%11.6f %-5v%s %s", time.Since(l.w.began).Seconds(), r.Level, l.attrs, r.Message)
	for a := range r.Attrs {
		line += " " + a.String()
	}
	if r.Level >= slog.LevelInfo { // keep the run's hash independent of Verbose
		l.w.result.log(line)
	}
	if l.w.cfg.Verbose {
		fmt.Fprintln(os.Stderr, line)
	}
	l.w.checkComparison(r.Message, line)
	return nil
}

func (l *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	clone := *l
	for _, a := range attrs {
		clone.attrs += " " + a.String()
	}
	return &clone
}

func (l *logHandler) WithGroup(string) slog.Handler { return l }

// attribute returns the value of the attribute of r with the given key, or the zero Value if there
// is none.
func attribute(r *slog.Record, key string) slog.Value {
	for a := range r.Attrs {
		if a.Key == key {
			return a.Value
		}
	}
	return slog.Value{}
}

// timeLimit returns a context that times out after d, regardless of the phase of the run.
func timeLimit(d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), d)
}
