package server

import (
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// The largest collections that go into the log whole. Other clients wait while the partition builds them, for about 0.2 µs for each element. The limits
// are higher for a new collection than for a copy, because its client would have to wait for a file.
const (
	copyElements, copyBytes     = 2048, 256 << 10
	resultElements, resultBytes = 32 << 10, 1 << 20
)

// sideload keeps the new value of a key out of the log, if it is a large collection on a single node. Otherwise it returns nil.
func (d *scriptData) sideload(key []byte, e *store.Entry) *node.Sideload {
	if d.home != nil || !e.Exceeds(copyElements, copyBytes) {
		return nil
	}
	source := d.sourceOf(e)
	if source == nil && !e.Exceeds(resultElements, resultBytes) {
		return nil
	}
	load := d.srv.node.NewSideload(d.srv.partition(key), e)
	if source != nil {
		load.CopyOf(source.p, []byte(source.key))
	}
	d.sideloads = append(d.sideloads, load)
	return load
}

// sourceOf returns the key of the node of which a large collection is an unchanged copy, or nil. It also returns a key that another client has changed:
// then commit fails anyway, and must not write a file first.
func (d *scriptData) sourceOf(e *store.Entry) *usedKey {
	var original store.Entry
	for i := range d.used {
		k := &d.used[i]
		if !k.large {
			continue
		}
		stripe := k.p.Table.Stripe(k.hash)
		stripe.Lock()
		found := k.live(stripe, &original, d.now) != k.version || e.Shares(&original)
		stripe.Unlock()
		if found {
			return k
		}
	}
	return nil
}
