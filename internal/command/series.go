package command

import "github.com/prakashpandey/vegadb/internal/storage/store"

// This file applies a series of entries that have one timestamp, and whose stripes the caller keeps
// locked: a standalone node's run, or the members of a shared entry.
//
// Opening and storing a collection often costs more than changing it. In a series, the collection
// therefore stays open while consecutive commands use it, as in LPUSH k x followed by LTRIM k 0 99.
// The key's table entry is out of date meanwhile, so everything else that looks at the table must
// call StoreOpen first. The result is the same as if each command had stored the collection.

// BeginSeries prepares a for calls to ApplyEncoded, which record their effects in e unless it is nil.
func (a *Applier) BeginSeries(e *Effects) {
	a.SetEffects(e)
	a.locked = true
	a.inSeries = true
	a.changed = 0
}

// ApplyEncoded is like Apply, for an entry without checks that this node has just encoded. The caller
// must hold the locks of the entry's stripes, and must call StoreOpen before it releases them.
func (a *Applier) ApplyEncoded(t *store.Table, index uint64, entry []byte, source *Source, sink Sink) error {
	a.source = source
	a.validated = &entry[0]
	return a.Apply(t, index, entry, sink)
}

// EndSeries undoes BeginSeries, and returns the index of the last entry that changed data, or 0. The
// stripes must still be locked.
func (a *Applier) EndSeries() (changed uint64) {
	a.SetLocked(false)
	a.SetSource(nil)
	a.SetEffects(nil)
	return a.changed
}

// A keptCollection describes the collection that a Call has left open for the next command.
type keptCollection struct {
	spec    *Spec  // the command that left it open, or nil if there is no such collection
	version uint64 // index of the last entry that changed it
}

// StoreOpen stores the collection that the previous command has left open, if there is one.
func (a *Applier) StoreOpen() {
	if a.call.kept.spec != nil {
		a.call.storeKept()
	}
}

func (c *Call) storeKept() {
	k := c.open[0]
	k.Close(store.Meta{Version: c.kept.version, ExpireAt: k.expireAt, Kind: k.kind})
	k.Discard()
	k.key = nil
	c.numOpen = 0
	c.kept.spec = nil
}

// prepareOpen stores the open collection unless the call in a.op can continue with it. It reports
// whether that call may leave its own collection open. Events need the stored state of the key.
func (a *Applier) prepareOpen(observed bool) (mayKeep bool) {
	c := &a.call
	spec := a.op.spec
	mayKeep = a.inSeries && spec.StaysOpen && !observed
	if previous := c.kept.spec; previous != nil {
		// Call.Open does not check the type of a collection that is already open.
		k := c.open[0]
		continues := mayKeep && previous.Group == spec.Group && k.PackLargerSortedSets == c.packLarger
		if !continues || string(k.key) != string(a.op.args[1]) {
			c.storeKept()
		}
	}
	return mayKeep
}

// keepOpen is an alternative to end that leaves the command's collection open, if it can.
func (c *Call) keepOpen() (changed, kept bool) {
	if c.numOpen != 1 {
		return false, false
	}
	k := c.open[0]
	changed = k.Changed()
	// The change log may record the key's stored value instead of the command.
	recordsValue := c.valueKey != nil || (c.usesNewer && !c.recordsVersion())
	if (changed && recordsValue) || !k.Postpone() {
		return false, false
	}
	if changed {
		c.kept.version = c.index
	}
	c.kept.spec = c.spec
	c.Args = nil
	return changed, true
}
