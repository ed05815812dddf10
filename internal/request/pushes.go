package request

import (
	"bytes"
	"hash/maphash"
	"math"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// MaxHandover is the maximum time that a write waits for a handover, in which a blocked client
// fetches an element that was just pushed. See RecentPushes.
const MaxHandover = 200 * time.Millisecond

const (
	// maxPushedKeys and maxPushedKeyBytes limit the size of one generation in RecentPushes.
	maxPushedKeys     = 512
	maxPushedKeyBytes = 16 << 10
	// pushedKeyBytes is the estimated memory used by one pushedKey in a half-full map.
	pushedKeyBytes = 96
	// pushLifetimeMs is how long a push is considered recent, measured from its arrival. It is long
	// enough to allow for a slow commit.
	pushLifetimeMs = 2000
	// pushesPerScript is the number of elements that a script is assumed to add to each of its declared keys.
	pushesPerScript = 16
)

// RecentPushes tracks the keys to which one connection has recently added elements.
//
// Redis serves a blocked client before it executes the pusher's next command. In VegaDB, the
// blocked client has to fetch its element with a separate request. To behave like Redis, the DEL in
//
//	RPUSH q last; DEL q
//
// must therefore wait until that has happened. RecentPushes identifies such requests, so that no
// other requests have to wait. The zero value is ready to use.
type RecentPushes struct {
	// Awaited, if not nil, limits the record to the keys on which a client may be blocked.
	Awaited interface{ MayAwait(key []byte) bool }

	// Keys are kept in two generations. When newer is full, it replaces older, which bounds the
	// memory without ever discarding the latest pushes. A key is never in both generations.
	newer, older pushGeneration
	charged      int // bytes currently included in ClientState.BackendBytes
}

// pushGeneration is a bounded set of pushed keys, indexed by the hash of the key.
type pushGeneration struct {
	byHash   map[uint64]pushedKey
	names    []byte // concatenated keys, so that a push does not need to allocate
	peakKeys int    // peak size of byHash, since a map never frees its memory
}

func (g *pushGeneration) bytes() int { return g.peakKeys*pushedKeyBytes + cap(g.names) }

// pushedKey summarizes the recent pushes to one key.
type pushedKey struct {
	from, to int32  // the key is pushGeneration.names[from:to]
	elements int64  // upper bound on the number of elements added
	at       int64  // time of the latest push, in Unix ms
	script   uint32 // scriptHash of the latest push, or 0 if it was not a script
	certain  bool   // set for a real push, as opposed to a possible one by a script or RENAME
}

var pushSeed = maphash.MakeSeed()

// scriptHash identifies a script call by hashing its source, digest or function name.
func scriptHash(cmd *Command) uint32 { return uint32(maphash.Bytes(pushSeed, cmd.Args[1])) }

// AtRisk returns copies of the keys from which r might remove a recently pushed element.
func (p *RecentPushes) AtRisk(r *Request) (keys [][]byte) {
	if len(p.newer.byHash)+len(p.older.byHash) == 0 {
		return nil
	}
	add := func(key []byte, k pushedKey) {
		if r.Now-k.at < pushLifetimeMs && len(keys) < 2*maxPushedKeys {
			keys = append(keys, bytes.Clone(key))
		}
	}
	if r.removesAllKeys() {
		for _, g := range []*pushGeneration{&p.newer, &p.older} {
			for _, k := range g.byHash {
				add(g.names[k.from:k.to], k)
			}
		}
		return keys
	}
	r.EachRemoval(func(key []byte, keeps int64, certain bool) {
		hash := maphash.Bytes(pushSeed, key)
		k, found := p.newer.byHash[hash]
		if !found {
			k, found = p.older.byHash[hash]
		}
		// Require stronger evidence than a possible push followed by a possible removal. Otherwise
		// every request from a job queue such as BullMQ would have to wait, because such queues
		// send one script after another on the same keys.
		if found && k.elements > keeps && (certain || k.certain || r.mayCleanUpAfter(k)) {
			add(key, k)
		}
	})
	return keys
}

// mayCleanUpAfter reports whether r looks like a script that cleans up after the push k. This is
// assumed for a script that has exactly one key and differs from the script that pushed. Native
// requests are excluded, because each of them would cost a proxy an additional round trip.
func (r *Request) mayCleanUpAfter(k pushedKey) bool {
	if r.Form != Single || !r.Ordered() || !r.FirstSpec().IsScript() {
		return false
	}
	keys := r.Commands[0].KeyList()
	return keys.Len() == 1 && scriptHash(&r.Commands[0]) != k.script
}

// Record adds the pushes in r to p, and charges the memory for them to client. It first removes the
// keys in atRisk, because r already waits for their handover.
func (p *RecentPushes) Record(r *Request, atRisk [][]byte, client Client) {
	for _, key := range atRisk {
		hash := maphash.Bytes(pushSeed, key)
		delete(p.newer.byHash, hash)
		delete(p.older.byHash, hash)
	}
	for i := range r.Commands {
		switch cmd := &r.Commands[i]; {
		case cmd.Spec.Pushes == command.StreamPush:
			p.add(cmd.Args[1], pushedKey{elements: 1, at: r.Now, certain: true})
		case cmd.Spec.Pushes != command.NoPush:
			// The destination is the last key. As in RPUSH key element..., count every argument
			// after the first two as an element, which may overestimate.
			p.add(cmd.Args[cmd.Spec.LastKey], pushedKey{elements: int64(len(cmd.Args) - 2), at: r.Now, certain: true})
		case cmd.Spec.IsScript() && cmd.Spec.MayWrite():
			push := pushedKey{elements: pushesPerScript, at: r.Now, script: scriptHash(cmd)}
			for key := range cmd.Keys {
				p.add(key, push)
			}
		case len(cmd.Spec.KeySpecs) > 1 || cmd.Spec.GenericEvents: // may store a whole collection
			if key, ok := cmd.destination(); ok {
				p.add(key, pushedKey{elements: math.MaxInt32, at: r.Now})
			}
		}
	}
	if size := p.newer.bytes() + p.older.bytes(); size != p.charged {
		client.State().BackendBytes += size - p.charged
		p.charged = size
	}
}

// Reset discards all recorded pushes and frees their memory.
func (p *RecentPushes) Reset(client Client) {
	client.State().BackendBytes -= p.charged
	*p = RecentPushes{Awaited: p.Awaited}
}

// destination returns the key that a command overwrites, such as the first key of ZUNIONSTORE or
// the last key of RENAME.
func (c *Command) destination() (key []byte, ok bool) {
	specs := c.Spec.KeySpecs
	keys := c.KeyList()
	switch {
	case !c.Spec.MayWrite(), keys.Len() == 0, len(specs) == 0:
	// "OW" is the Redis key specification flag for a key that is overwritten.
	case strings.HasPrefix(specs[0].Flags, "OW"):
		return keys.At(0), true
	case strings.HasPrefix(specs[len(specs)-1].Flags, "OW"):
		return keys.At(keys.Len() - 1), true
	}
	return nil, false
}

// add merges push into the record for key, and moves that record to the newer generation.
func (p *RecentPushes) add(key []byte, push pushedKey) {
	if p.Awaited != nil && !p.Awaited.MayAwait(key) {
		return
	}
	hash := maphash.Bytes(pushSeed, key)
	g := &p.newer
	k, found := g.byHash[hash]
	if !found {
		k = p.older.byHash[hash]
		delete(p.older.byHash, hash)
		p.prepareAdd()
		k.from = int32(len(g.names))
		g.names = append(g.names, key...)
		k.to = int32(len(g.names))
	}
	k.elements += push.elements
	k.at = push.at
	k.script = push.script
	k.certain = k.certain || push.certain
	g.byHash[hash] = k
	g.peakKeys = max(g.peakKeys, len(g.byHash))
}

// prepareAdd ensures that the newer generation can hold another key, rotating the generations if it
// is full.
func (p *RecentPushes) prepareAdd() {
	g := &p.newer
	if len(g.byHash) == maxPushedKeys || len(g.names) > maxPushedKeyBytes {
		p.newer, p.older = p.older, p.newer
		clear(g.byHash)
	}
	if g.byHash == nil {
		g.byHash = map[uint64]pushedKey{}
	}
	if len(g.byHash) == 0 {
		g.names = g.names[:0]
	}
}

// removesAllKeys reports whether the request flushes or swaps a database.
func (r *Request) removesAllKeys() bool {
	for i := range r.Commands {
		switch r.Commands[i].Spec.Tag {
		case command.TagFlushAll, command.TagFlushDB, command.TagSwapDB:
			return true
		}
	}
	return r.Query != nil && r.Query.Code == wire.OpFlush
}

// EachRemoval calls visit for each declared key from which r may remove elements. The callback's
// second argument is the number of elements that the command leaves in place, as LTRIM does, so the
// key loses elements only if it has more than that. certain is false for scripts, and for commands
// that usually add data, such as SET. Blocking commands are skipped, because they queue behind the
// other blocked clients.
func (r *Request) EachRemoval(visit func(key []byte, retained int64, certain bool)) {
	for i := range r.Commands {
		cmd := &r.Commands[i]
		spec := cmd.Spec
		if !spec.MayWrite() || spec.Wait != nil {
			continue
		}
		var retained int64
		keys := cmd.KeyList()
		n := keys.Len()
		if spec.Keeps != nil {
			retained = spec.Keeps(cmd.Args)
		} else if spec.Pushes != command.NoPush {
			n-- // skip the destination key
		}
		// FlagDenyOOM marks the commands that may add data.
		certain := !spec.IsScript() && spec.Flags&command.FlagDenyOOM == 0
		for k := 0; k < n && retained < math.MaxInt32; k++ {
			visit(keys.At(k), retained, certain)
		}
	}
	for i := range r.Ops {
		if op := &r.Ops[i]; op.Code != wire.OpGet {
			visit(op.Key, 0, op.Code == wire.OpDelete)
		}
	}
}
