//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file contains the drills in which one node runs short of memory. A drill injects one
// specific fault into an otherwise healthy cluster. A node's memory limit caps its stored data, and
// its memory budget caps the whole process.

// In these drills, one replica of the first partition has a memory limit of smallLimit. The other
// nodes are constrained only by their memory budgets.
const (
	smallLimit  = 1 << 20
	fillerBytes = 8000
	fillers     = 2 * smallLimit / fillerBytes // twice as many values as that node can hold
)

// machineMemory is the amount of memory in each machine, from which the node derives its memory
// budget.
const machineMemory = 1 << 30

// simulatedProcess implements footprint.Process with fake measurements. The real heap cannot be
// used, because it is shared by all nodes and its size is not deterministic. Instead, the memory
// budget sees whatever heap size a drill sets.
type simulatedProcess struct {
	heap   int64 // bytes in use
	cycles uint64
}

func (p *simulatedProcess) Measure() footprint.Sample {
	return footprint.Sample{Runtime: p.heap, Live: p.heap, Cycles: p.cycles}
}

func (p *simulatedProcess) Collect(bool)    { p.cycles++ }
func (p *simulatedProcess) LimitHeap(int64) {}

// shortMemory simulates a node whose memory budget is exhausted by something other than stored
// data. The node must lower its memory limit and block writes that add data, while reads and
// deletions continue to work. It must recover once the memory has been freed.
func (d drill) shortMemory() error {
	if err := d.put(nil); err != nil {
		return err
	}
	target := d.machineOf(pick(d.faultRand, d.placed.Partitions[0].Voters))
	process := target.running
	limit := func() int64 { return process.node.Facts().Memory.LimitBytes }
	normalLimit := limit()
	d.announce("short memory", target)
	process.memory.heap = machineMemory
	defer func() { process.memory.heap = 0 }()
	time.Sleep(failoverTime)
	if lowered := limit(); lowered >= normalLimit && !d.cfg.uses(featureCache) {
		return fmt.Errorf("the memory limit is %d bytes during a memory shortage, want less than %d",
			lowered, normalLimit)
	}

	filler := d.fillerKeys()[0]
	ctx, cancel := context.WithTimeout(d.ctx, time.Second)
	defer cancel()
	if _, err := d.db.Put(ctx, filler, make([]byte, fillerBytes)); err == nil {
		return errors.New("a write added data although a healthy replica is out of memory")
	}
	if _, err := d.db.Get(d.ctx, d.key); err != nil {
		return fmt.Errorf("a read failed during a memory shortage: %w", err)
	}
	if _, err := d.db.Delete(d.ctx, d.key); err != nil {
		return fmt.Errorf("a deletion failed during a memory shortage: %w", err)
	}

	process.memory.heap = 0
	time.Sleep(failoverTime)
	if restored := limit(); restored != normalLimit {
		return fmt.Errorf("the memory limit is %d bytes after a memory shortage, want the original %d",
			restored, normalLimit)
	}
	return d.put(nil)
}

// fullMemory injects a persistent fault into a node that is at its memory limit. After the data is
// deleted, the majority must accept writes again.
func (d drill) fullMemory() error {
	small := d.machineOf(pick(d.faultRand, d.placed.Partitions[0].Voters))
	small.restartWithLimit(smallLimit)
	defer small.restartWithLimit(0)
	if !d.awaitConvergence() {
		return nil // the failure has already been reported
	}
	time.Sleep(time.Second)
	if err := d.addFillers(10 * time.Millisecond); !errors.Is(err, client.ErrMemoryLimit) {
		return fmt.Errorf("writing past the memory limit of a healthy replica returned %v, want ErrMemoryLimit", err)
	}

	fault := pick(d.faultRand, lastingFaults)
	d.announce("lasting "+fault.name, small)
	defer fault.inject(d.World, small)()
	time.Sleep(failoverTime)
	u := d.clientOf(d.other(small), "client of the majority")
	defer u.redis.close()
	ctx, cancel := context.WithTimeout(d.ctx, lastingTime)
	defer cancel()
	for _, command := range [][]string{append([]string{"del"}, d.fillerKeys()...), {"set", d.key, ""}} {
		for err := errorOf(u.redis.do(ctx, command...)); err != nil; err = errorOf(u.redis.do(ctx, command...)) {
			if !sleepAbout(ctx, d.faultRand, 200) {
				return fmt.Errorf("during a persistent fault (%s) on a full node, %s failed: %w",
					fault.name, command[0], err)
			}
		}
	}
	return nil
}

// outgrown writes more data than a node can hold while that node is down. After it restarts, the
// node must stop catching up near its memory limit and report that it is out of memory. Once the
// data is deleted, it must catch up automatically.
func (d drill) outgrown() error {
	small := d.machineOf(pick(d.faultRand, d.placed.Partitions[0].Voters))
	small.kill()
	defer small.restartWithLimit(0)
	if err := d.addFillers(0); err != nil {
		return err
	}
	small.restartWithLimit(smallLimit)
	time.Sleep(failoverTime)
	st, err := d.operator.status()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(st.Nodes, func(n wire.NodeStatus) bool { return n.OutOfMemory }) {
		return errors.New("the status does not report that a node is out of memory")
	}
	if used := small.running.node.Facts().Memory.UsedBytes; used > smallLimit*3/2 {
		return fmt.Errorf("a node with a memory limit of %d bytes is using %d bytes", smallLimit, used)
	}
	if err := d.put(nil); err != nil {
		return err
	}
	for _, key := range d.fillerKeys() {
		if _, err := d.db.Delete(d.ctx, key); err != nil {
			return err
		}
	}
	d.awaitConvergence()
	return nil
}

// restartWithLimit kills the node and restarts it with the given memory limit. Zero means no limit.
func (m *machine) restartWithLimit(bytes int64) {
	m.kill()
	m.memoryLimit = bytes
	m.start()
}

// fillerKeys returns the keys that are used to fill up memory. They are all in the same slot as the
// drill's key.
func (d drill) fillerKeys() (keys []string) {
	for i := range fillers {
		keys = append(keys, fmt.Sprintf("{%s}%d", d.key, i))
	}
	return keys
}

// addFillers writes a value to each filler key, pausing after each write. It stops at the first
// error.
func (d drill) addFillers(pause time.Duration) error {
	for _, key := range d.fillerKeys() {
		if _, err := d.db.Put(d.ctx, key, make([]byte, fillerBytes)); err != nil {
			return err
		}
		time.Sleep(pause)
	}
	return nil
}
