//go:build faketime

package world

import (
	"bytes"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// catchUpCase is a variation of the drill in which a follower misses writes, and then returns.
type catchUpCase struct {
	name   string
	missed int // bytes
	// before runs before the follower returns, and during runs when it has received a part of the log.
	before, during func(d drill, behind *machine) error
	// The follower must install at least one snapshot if snapshot is set, and otherwise none.
	snapshot bool
}

var catchUpCases = []catchUpCase{
	{name: "from disk"},
	{name: "after a restart of all nodes", before: func(d drill, behind *machine) error {
		for _, m := range d.others(behind) {
			m.kill()
			m.start()
		}
		return d.writeBytes(retainedLog/8, 0)
	}},
	{name: "with a leader crash", during: func(d drill, _ *machine) error {
		d.leader.kill()
		d.leader.startSoon()
		return nil
	}},
	{name: "with a follower crash", during: func(_ drill, behind *machine) error {
		behind.kill()
		behind.start()
		return nil
	}},
	{name: "beyond the limit", missed: 2 * retainedLog, snapshot: true},
	{name: "with a truncation", snapshot: true, during: func(d drill, _ *machine) error {
		u := d.clientOf(d.leader, "eraser")
		defer u.redis.close()
		return errorOf(u.redis.do(d.ctx, "bgrewriteaof"))
	}},
	{name: "with a corrupt record", snapshot: true, before: drill.corruptLog},
}

// missedByte fills the values that the follower misses.
const missedByte = 'm'

// catchUp stops a follower, and writes enough for several rounds of snapshots. When the follower returns, it must catch
// up from the leader's disk, or from a snapshot if that is impossible. The usual checks then compare the replicas.
func (d drill) catchUp() error {
	c := pick(d.faultRand, catchUpCases)
	voters := d.placed.Partitions[0].Voters
	behind := d.machineOf(voters[0])
	if behind == d.leader {
		behind = d.machineOf(voters[1])
	}
	d.announce("catch-up "+c.name, behind)
	behind.kill()
	if err := d.writeBytes(max(c.missed, retainedLog/4), missedByte); err != nil {
		return err
	}
	if c.before != nil {
		if err := c.before(d, behind); err != nil {
			return err
		}
	}
	d.net.SetPath(d.leader.address, behind.address, simnet.Path{Latency: 5 * time.Millisecond, Bandwidth: 64 << 10})
	defer d.setLinksOf(d.leader, normal)
	behind.start()
	if c.during != nil {
		sent := func() uint64 { return d.leader.running.node.Facts().Cluster.Raft.CatchUpBytes }
		for before := sent(); sent() == before && !behind.passesReadiness(); {
			time.Sleep(5 * time.Millisecond)
		}
		if err := c.during(d, behind); err != nil {
			return err
		}
	}
	for !behind.passesReadiness() {
		if !sleepAbout(d.ctx, d.faultRand, 50) {
			return fmt.Errorf("%s: node %d does not catch up", c.name, behind.number)
		}
	}
	if d.diskBytes() != unlimited {
		return nil // a small disk lowers the limit of the retained log
	}
	if c.missed > 0 && d.cfg.uses(featureLarge) {
		return nil // the log is truncated by segments, which then are larger than the missed writes
	}
	if installed := behind.running.node.Facts().Cluster.Snapshots.Installed; (installed > 0) != c.snapshot {
		return fmt.Errorf("%s: node %d has installed %d snapshots", c.name, behind.number, installed)
	}
	d.countEvent("catch-up " + c.name)
	return nil
}

// writeBytes overwrites the drill's key with values that consist of one byte.
func (d drill) writeBytes(total int, fill byte) error {
	const size = 4 << 10
	for range total / size {
		if err := d.put(bytes.Repeat([]byte{fill}, size)); err != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond * retainedLog / 4 / time.Duration(max(total, retainedLog/4)))
	}
	return nil
}

// corruptLog changes the first missed value in the log of the running leader. It repairs the file when the follower has
// caught up, because the leader could not restart otherwise.
func (d drill) corruptLog(behind *machine) error {
	disk := d.leader.disk.mem
	value := bytes.Repeat([]byte{missedByte}, 1000)
	name := fileWith(disk, logDir, string(value))
	content, err := contentOf(disk, name)
	if err != nil {
		return err
	}
	d.outside.Go(func() {
		for !behind.passesReadiness() && sleepAbout(d.ctx, d.faultRand, 5) {
		}
		// The leader may have appended to the file in the meantime, or deleted it.
		if current, err := contentOf(disk, name); err == nil {
			_ = overwrite(disk, name, bytes.Replace(current, bytes.ToUpper(value), value, 1))
		}
	})
	return overwrite(disk, name, bytes.Replace(content, value, bytes.ToUpper(value), 1))
}
