//go:build simulated

package world

import (
	"bytes"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// A catchUpCase is one variant of the catch-up drill, in which a follower misses writes while it is
// down and then restarts. (A drill injects one specific fault into an otherwise healthy cluster.)
type catchUpCase struct {
	name   string
	missed int // bytes written while it is down; at least retainedLog/4
	// before runs before the follower restarts, and during runs after it has received part of the
	// log. Either may be nil.
	before, during func(d drill, behind *machine) error
	// If snapshot is true, the follower must install at least one snapshot. Otherwise it must not
	// install any.
	snapshot bool
	// If anyWay is true, the number of snapshots is not checked.
	anyWay bool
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
	{name: "with a corrupt record and a restart", anyWay: true, before: drill.corruptLogAndRestart},
}

// missedByte is the fill byte of the values that the follower misses.
const missedByte = 'm'

// catchUp stops a follower and writes enough data to trigger several rounds of snapshots. When the
// follower restarts, it must catch up from the log on the leader's disk, or from a snapshot if the
// log is not available. The regular checks then verify that the replicas are equal.
func (d drill) catchUp() error {
	c := pick(d.faultRand, catchUpCases)
	voters := d.placed.Partitions[0].Voters
	follower := d.machineOf(voters[0])
	if follower == d.leader {
		follower = d.machineOf(voters[1])
	}
	d.announce("catch-up "+c.name, follower)
	follower.kill()
	if err := d.writeBytes(max(c.missed, retainedLog/4), missedByte); err != nil {
		return err
	}
	if c.before != nil {
		if err := c.before(d, follower); err != nil {
			return err
		}
	}
	// Slow down the link, so that c.during can act while the follower is still catching up.
	d.net.SetPath(d.leader.address, follower.address, simnet.Path{Latency: 5 * time.Millisecond, Bandwidth: 64 << 10})
	defer d.setLinksOf(d.leader, normal)
	follower.start()
	if c.during != nil {
		sent := func() uint64 { return d.leader.running.node.Facts().Cluster.Raft.CatchUpBytes }
		for before := sent(); sent() == before && !follower.passesReadiness(); {
			time.Sleep(5 * time.Millisecond)
		}
		if err := c.during(d, follower); err != nil {
			return err
		}
	}
	for !follower.passesReadiness() {
		if !sleepAbout(d.ctx, d.faultRand, 50) {
			return fmt.Errorf("%s: node %d did not catch up in time", c.name, follower.number)
		}
	}
	installed := follower.running.node.Facts().Cluster.Snapshots.Installed
	// What the drill did to the old leader does not affect a follower that catches up from a new one.
	st, err := d.operator.status()
	leaderChanged := err != nil || st.Partitions[0].Term != d.placed.Partitions[0].Term
	bypassed := c.snapshot && installed == 0 && c.missed == 0 && leaderChanged
	if !c.anyWay && !bypassed && (installed > 0) != c.snapshot {
		return fmt.Errorf("%s: node %d installed an unexpected number of snapshots (%d)",
			c.name, follower.number, installed)
	}
	d.countEvent("catch-up " + c.name)
	return nil
}

// writeBytes repeatedly overwrites the drill's key with values made of the fill byte, until it has
// written total bytes.
func (d drill) writeBytes(total int, fill byte) error {
	const size = 4 << 10
	for range total / size {
		if err := d.put(bytes.Repeat([]byte{fill}, size)); err != nil {
			return err
		}
		// Pause for up to 100 ms, and proportionally less for large totals, so that more data does
		// not make the drill longer.
		time.Sleep(100 * time.Millisecond * retainedLog / 4 / time.Duration(max(total, retainedLog/4)))
	}
	return nil
}

// corruptLog corrupts the first missed value in the leader's log while the leader is running. Newer
// snapshots cover that value, so the leader keeps it only for the follower.
func (d drill) corruptLog(*machine) error {
	if err := d.writeBytes(retainedLog/4, 0); err != nil {
		return err
	}
	disk := d.leader.disk.mem
	value := bytes.Repeat([]byte{missedByte}, 1000)
	name := fileWith(disk, logDir, string(value))
	if name == "" { // the retained log has reached its size limit
		return nil
	}
	content, err := contentOf(disk, name)
	if err != nil {
		return err
	}
	d.leader.disk.harmed = true
	return overwrite(disk, name, bytes.Replace(content, value, bytes.ToUpper(value), 1))
}

// corruptLogAndRestart also restarts the leader, which the cluster cannot spare while the follower
// is down.
func (d drill) corruptLogAndRestart(follower *machine) error {
	if err := d.corruptLog(follower); err != nil {
		return err
	}
	d.leader.kill()
	d.leader.start()
	return d.put(nil)
}
