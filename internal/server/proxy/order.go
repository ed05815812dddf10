package proxy

// order keeps forwarded requests of one RESP connection in order if they have a common key. Each request is
// sent after the earlier ones with the same key were answered. Example: SET a, SET b, GET a. The GET waits
// for the first SET. The second SET waits for nothing.
//
// Invariant: for each key, last holds the latest unanswered request. So a request waits for at most one
// other request per key.
type order struct {
	last map[uint64]*forward
	most int // maximum size that last has had
}

// ordered is a request's state in the order.
type ordered struct {
	keys         []uint64 // hashes of its keys; if two keys have the same hash, a request only waits longer
	one          [1]uint64
	followers    []*forward // requests that wait for this one
	predecessors int        // number of requests that this one waits for
}

// keepOrder is the maximum size of the map that an idle connection keeps.
const keepOrder = 1024

// add adds a request and reports whether it may be sent at once. If not, a later call of remove returns it.
func (o *order) add(f *forward) (ready bool) {
	if o.last == nil {
		o.last = make(map[uint64]*forward)
	}
	for _, key := range f.keys {
		before := o.last[key]
		if before == f {
			continue // the request has the same key twice
		}
		if before != nil {
			before.followers = append(before.followers, f)
			f.predecessors++
		}
		o.last[key] = f
	}
	o.most = max(o.most, len(o.last))
	return f.predecessors == 0
}

// remove removes an answered request. It appends the requests that may be sent now to ready.
func (o *order) remove(f *forward, ready []*forward) []*forward {
	for _, key := range f.keys {
		if o.last[key] == f {
			delete(o.last, key)
		}
	}
	for _, next := range f.followers {
		next.predecessors--
		if next.predecessors == 0 {
			ready = append(ready, next)
		}
	}
	f.followers = nil
	if len(o.last) == 0 && o.most > keepOrder {
		o.last, o.most = nil, 0
	}
	return ready
}

// waiting returns the latest request for key if it was not sent yet and has no other key; otherwise nil. An
// equal read can use its reply.
func (o *order) waiting(key uint64) *forward {
	if f := o.last[key]; f != nil && f.predecessors > 0 && len(f.keys) == 1 {
		return f
	}
	return nil
}
