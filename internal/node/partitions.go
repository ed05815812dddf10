package node

import (
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A node has a Partition for every number that splits can ever use, so that the slice never changes.
// A table and a group for each of them would take about 25 MB. So the unused ones share an empty
// group and a closed table, until Partition.open is called: before a partition gets slots or data.

// tableMaker makes the tables of a node.
type tableMaker struct {
	limit       *memory.Limiter
	observation *store.Observation
	founding    int          // the number of partitions with which the cluster began
	unused      *store.Table // of the partitions that are not open; a write to it panics
}

// makePartitions creates count partitions, and opens those with which the cluster began.
func (n *Node) makePartitions(count int) {
	tables := &tableMaker{limit: n.limit, observation: &n.observation, founding: n.opts.Partitions}
	tables.unused = store.New(store.Options{Stripes: 1})
	tables.unused.Close()
	unused := statemachine.NewGroup(n.opts.Commands, 0, statemachine.State{})
	nowMs := func() int64 { return n.loop.NowMs() }
	n.partitions = make([]*Partition, count)
	for i := range n.partitions {
		p := &Partition{
			standby:   &n.standby,
			solo:      &n.solo,
			Number:    i,
			Table:     tables.unused,
			tables:    tables,
			group:     unused,
			commands:  n.opts.Commands,
			atBarrier: n.backups.atBarrier,
			sweepList: &n.sweepList,
		}
		p.clients = n.limit.Clients.NewAccount(p)
		if i < n.opts.Partitions {
			p.open()
		} else {
			p.setMode(modeAbsent)
		}
		p.reading.Init(nowMs, func() bool { return n.leaders.NoOther(groupID(i)) })
		n.partitions[i] = p
	}
}

// open gives the partition a table and a group of its own, unless it has them.
func (p *Partition) open() {
	p.opened.Do(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.Table = p.newTable(0)
		p.group = statemachine.NewGroup(p.commands, groupID(p.Number), statemachine.State{})
		p.admission = p.tables.limit.NewAdmission(p, p.commands)
	})
}

// newTable returns an empty table for the partition. sizeHint is the expected number of entries.
func (p *Partition) newTable(sizeHint int) *store.Table {
	const afterSplits = 32 // a number of partitions that gives 8 stripes
	partitions := p.tables.founding
	if p.Number >= partitions {
		partitions = max(partitions, afterSplits)
	}
	return store.New(store.Options{
		Stripes:     stripesFor(partitions),
		Memory:      p.tables.limit.Usage,
		SizeHint:    sizeHint,
		Observation: p.tables.observation,
	})
}

// stripesFor returns the number of stripes per partition. There are about 256 in total, which is enough for
// any number of CPUs and does not waste memory in small partitions.
func stripesFor(partitions int) int {
	stripes := 64
	for stripes > 1 && stripes*partitions > 256 {
		stripes /= 2
	}
	return stripes
}

// closeTables frees the memory of all partitions.
func (n *Node) closeTables() {
	for _, p := range n.partitions {
		p.mu.Lock() // so that Submit sees that the node is not ready, before the table is removed
		if p.Table != p.tables.unused {
			p.Table.Close()
		}
		p.mu.Unlock()
	}
}
