//go:build simulated

package world

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// This file implements the "sick" feature. A minority of the machines falls sick (sickness.go), and
// the cluster must sidestep them without moving its leaders back and forth. The sickness then either
// ends, or persists throughout the random faults, after which the latency is checked again.

const (
	// watchTime is how long the latency is measured once the cluster must have sidestepped a node. It
	// covers a whole period of every recurring sickness.
	watchTime = 20 * time.Second
	// maxTerms limits the elections and transfers in a group for each sick machine. A node in a crash
	// loop loses its leadership twice, and regains it once. The rest allows for split votes.
	maxTerms = 6
)

// An epidemic is a set of sick machines.
type epidemic struct {
	*World
	cases []sickCase
	ends  []func()
	usual time.Duration // the median write through the router in the healthy cluster
}

type sickCase struct {
	sickness
	*machine
}

// sickNodes runs the phase with sick machines, and reports whether it passed.
func (w *World) sickNodes() bool {
	w.phase("sickness")
	releaseTime := fitness.Probations.First + sidestepTime
	if w.disturbed { // a drill may have held a node back, so that its next hold is longer
		releaseTime = fitness.Probations.Last + sidestepTime
	}
	if !w.awaitRelease(releaseTime) {
		return false
	}
	time.Sleep(8 * time.Second) // let leadership move to the preferred nodes
	e := &epidemic{World: w}
	healthy, err := w.measureLatency(w.present()[0], 5*time.Second)
	if !w.awaitConvergence() {
		return false
	}
	if err == nil {
		e.usual = healthy.percentile(routerWrites, 50)
		if w.faultRand.IntN(6) == 0 {
			err = e.slowDownAll()
		} else {
			err = e.infectMinority()
		}
	}
	if err != nil {
		w.fail("with %v: %v", e, err)
		return false
	}
	if len(e.cases) < len(w.present()) && w.cfg.Faults != "none" && w.faultRand.IntN(2) == 0 {
		w.epidemic = e
		return true
	}
	e.cure()
	// A node in a crash loop has relapsed several times, so its hold may last for minutes.
	return e.includes(crashLoop) || w.awaitRelease(releaseTime)
}

func (e *epidemic) String() string {
	var all []string
	for _, c := range e.cases {
		all = append(all, fmt.Sprintf("%s on node %d", c.name, c.number))
	}
	return array(strings.Join(all, ", "))
}

func (e *epidemic) includes(s sickness) bool {
	return slices.ContainsFunc(e.cases, func(c sickCase) bool { return c.name == s.name })
}

func (e *epidemic) isSick(m *machine) bool {
	return slices.ContainsFunc(e.cases, func(c sickCase) bool { return c.machine == m })
}

// begin makes the machines sick, and returns the time within which they must be sidestepped.
func (e *epidemic) begin() (limit time.Duration) {
	for _, c := range e.cases {
		e.announce(c.name, c.machine)
		e.ends = append(e.ends, c.inject(e.World, c.machine))
		limit = max(limit, c.limit)
	}
	return limit
}

func (e *epidemic) cure() {
	for _, end := range e.ends {
		end()
	}
	e.ends = nil
}

// slowDownAll makes all disks or all links equally slow. No leader may move.
func (e *epidemic) slowDownAll() error {
	before := e.placed
	delay := 30*time.Millisecond + e.short()/3
	s := pick(e.faultRand, []sickness{
		{name: "slow disk", inject: func(_ *World, m *machine) func() { return m.disk.delay(delay) }},
		{name: "slow links", inject: func(w *World, m *machine) func() {
			return w.degradeLinks(m, simnet.Path{Latency: delay}, w.others(m))
		}},
	})
	for _, m := range e.present() {
		e.cases = append(e.cases, sickCase{s, m})
	}
	e.begin()
	e.countEvent("sickness: all equally slow")
	if _, err := e.measureLatency(e.present()[0], watchTime); err != nil {
		return err
	}
	after, err := e.operator.status()
	if err != nil {
		return err
	}
	if held := heldNodes(after); len(held) > 0 {
		return fmt.Errorf("all nodes are equally slow, but %v are held back", held)
	}
	return checkTerms(before, after, 0)
}

// drawCases makes a leader sick, and sometimes adds a second sickness there or elsewhere.
func (e *epidemic) drawCases() {
	first := e.machineOf(pick(e.faultRand, groupsOf(e.placed)).leader)
	e.cases = []sickCase{{pick(e.faultRand, sicknesses), first}}
	second := pick(e.faultRand, []*machine{first, e.other(first), e.other(first)})
	e.cases = append(e.cases, sickCase{pick(e.faultRand, sicknesses), second})
	if e.faultRand.IntN(2) == 0 || !e.hasHealthyMajorities(e.placed) {
		e.cases = e.cases[:1]
	}
	// A steady delay between zones is not a fault, so it is tested separately.
	if e.cfg.uses(featureZones) && e.includes(slowLinks) {
		e.cases = nil
		for _, m := range e.present() {
			if m.zone() == first.zone() {
				e.cases = append(e.cases, sickCase{distantZone, m})
			}
		}
	}
}

// infectMinority makes some machines sick, and checks that the cluster sidesteps them.
func (e *epidemic) infectMinority() error {
	before := e.placed
	e.drawCases()
	e.keepWriting(e.begin())
	// Under a weak fsync policy, writes wait for a slow disk only occasionally, for example when a log
	// segment is full. Its node need not be held back for that.
	fastPercent := 100
	if e.cfg.weakFsync() {
		fastPercent = 90
	}
	if err := e.checkSidestepped(fastPercent); err != nil {
		return err
	}
	after, err := e.operator.status()
	if err != nil {
		return err
	}
	for _, g := range groupsOf(after) {
		if m := e.machineOf(g.leader); e.isSick(m) && !e.cfg.weakFsync() {
			return fmt.Errorf("node %d still leads %s", m.number, g.name)
		}
	}
	for _, n := range after.Nodes {
		isWell := !e.isSick(e.machineOf(n.ID)) || e.includes(distantZone)
		if isWell && n.Fitness != nil && n.Fitness.Fault {
			return fmt.Errorf("node %s is reported as sick: %+v", n.Name, *n.Fitness)
		}
	}
	e.countEvent("sickness: sidestepped")
	return checkTerms(before, after, maxTerms*len(e.cases))
}

// hasHealthyMajorities reports whether most voters of every group, and most members, are well.
func (e *epidemic) hasHealthyMajorities(st *wire.ClusterStatus) bool {
	members := group{}
	for _, n := range st.Nodes {
		members.voters = append(members.voters, n.ID)
	}
	return !slices.ContainsFunc(append(groupsOf(st), members), func(g group) bool {
		well := slices.DeleteFunc(slices.Clone(g.voters), func(id string) bool {
			m := e.machineOf(id)
			return m == nil || m.gone || e.isSick(m)
		})
		return 2*len(well) <= len(g.voters)
	})
}

// checkSidestepped requires the given percentage of the requests to be fast, and a node with a wrong
// clock to use the true time.
func (e *epidemic) checkSidestepped(percent int) error {
	healthy := slices.DeleteFunc(e.present(), func(m *machine) bool { return e.isSick(m) || m.leaving })
	measured, err := e.measureLatency(pick(e.faultRand, healthy), watchTime)
	if err != nil {
		return err
	}
	for _, c := range e.cases {
		if c.name == wrongClock.name && c.ready() && !c.leaving {
			err = errors.Join(err, e.checkTime(c.machine))
		}
	}
	return errors.Join(err, measured.check(e.usual, percent))
}

// checkTime returns an error if m tells its clients a wrong time. The reply to TIME comes from the
// same clock as the timestamps in the log.
func (e *epidemic) checkTime(m *machine) error {
	ctx, cancel := timeLimit(featureRecovery)
	defer cancel()
	c := drill{World: e.World}.clientOf(m, "time").redis
	defer c.close()
	reply := c.do(ctx, "time")
	first, _, _ := strings.Cut(strings.TrimPrefix(reply.Got, "["), " ")
	seconds, err := strconv.ParseInt(first, 10, 64)
	if ahead := time.Until(time.Unix(seconds, 0)); err == nil && ahead.Abs() > 3*time.Second {
		return fmt.Errorf("the time on node %d is %v ahead", m.number, ahead)
	}
	return nil // the node may have another sickness, and need not reply
}

// checkAfterFaults repeats the check of the latency once the random faults have ended, and then cures
// the machines. e may be nil.
func (e *epidemic) checkAfterFaults() {
	if e == nil {
		return
	}
	defer e.cure()
	e.cure() // the end of the other faults has undone some sicknesses
	e.correctClocks()
	e.cases = slices.DeleteFunc(e.cases, func(c sickCase) bool { return c.gone })
	e.keepWriting(milliseconds(int64(e.cfg.LivenessMs)) + e.begin())
	st, err := e.operator.status()
	if err != nil || !e.hasHealthyMajorities(st) {
		return
	}
	// A node that the faults have put on probation takes a distant node's place in the minority.
	isOnProbation := func(id string) bool { return !e.isSick(e.machineOf(id)) }
	if e.includes(distantZone) && slices.ContainsFunc(heldNodes(st), isOnProbation) {
		return
	}
	// Replicas may still be moving, which delays some requests.
	if err := e.checkSidestepped(80); err != nil {
		e.fail("with %v, after the random faults: %v", e, err)
	}
	e.countEvent("sickness: sidestepped after other faults")
}
