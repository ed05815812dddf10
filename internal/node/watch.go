package node

import (
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Changes are changes of a watched key or prefix.
type Changes = statemachine.Changes

// Changes returns the changes of a watched key or prefix after a place in p, up to about most
// bytes. It returns false if this replica does not have all changes since then. They may not be
// safe in the log yet: see Partition.Latest. An entry with command.AppendWatch begins a watch.
func (n *Node) Changes(p *Partition, key string, prefix bool, from wire.WatchPosition, most int) (c Changes, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c, ok = p.group.Changes(key, prefix, from, most)
	if len(c.Bodies) > 0 && n.TooOld(c.Time) {
		return Changes{}, false
	}
	return c, ok
}

// watchStats returns the number of watched keys and prefixes in all partitions, and the memory for
// their changes in bytes.
func (n *Node) watchStats() (watches, bytes int) {
	for _, p := range n.present() {
		p.mu.Lock()
		w, b := p.group.WatchStats()
		p.mu.Unlock()
		watches, bytes = watches+w, bytes+b
	}
	return watches, bytes
}
