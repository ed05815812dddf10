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

// MaxHandover is how long a write waits for a blocked client to fetch its element.
const MaxHandover = 200 * time.Millisecond

const (
	// The limits of one generation of RecentPushes.
	maxPushedKeys     = 512
	maxPushedKeyBytes = 16 << 10
	// pushedKeyBytes is the memory of a pushedKey in a half-empty map.
	pushedKeyBytes = 96
	// pushLifetimeMs is how long a push counts after its arrival. It allows for a slow commit.
	pushLifetimeMs = 2000
	// pushesPerScript is the number of elements that a script is assumed to add to each of its declared keys.
	pushesPerScript = 16
)

// RecentPushes has the keys to which one connection has just added elements. Redis serves a blocked client before
// the writer's next command. Here that client fetches its element with a request of its own, so the DEL in
//
//	RPUSH q last; DEL q
//
// must wait for it. RecentPushes finds such requests, and no others wait. The zero value is ready to use.
type RecentPushes struct {
	// When newer is full, it replaces older. So the latest pushes are never forgotten. No key is in both.
	newer, older pushGeneration
	charged      int // its part of ClientState.BackendBytes
}

type pushGeneration struct {
	byHash   map[uint64]pushedKey
	names    []byte // the keys, one after the other, so that a push allocates nothing
	mostKeys int    // the largest size of byHash, which never frees memory
}

func (g *pushGeneration) bytes() int { return g.mostKeys*pushedKeyBytes + cap(g.names) }

type pushedKey struct {
	from, to int32  // its name is names[from:to]
	elements int64  // at most so many were added
	at       int64  // unix ms of the latest push
	script   uint32 // the scriptHash of that push; 0: it was a command
	certain  bool   // it was pushed to, not only written by a script or by a command such as RENAME
}

var pushSeed = maphash.MakeSeed()

func scriptHash(cmd *Command) uint32 { return uint32(maphash.Bytes(pushSeed, cmd.Args[1])) }

// AtRisk returns copies of the keys from which a request may remove a recently pushed element.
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
		// Queues such as BullMQ send one script after the other on the same keys. They would all have to wait
		// if a possible push and a possible removal were enough.
		if found && k.elements > keeps && (certain || k.certain || r.mayCleanUpAfter(k)) {
			add(key, k)
		}
	})
	return keys
}

// mayCleanUpAfter reports whether a request is a script with only one key, and not the script that has pushed to
// it. Native requests do not count, because a proxy would need a further round trip for each of them.
func (r *Request) mayCleanUpAfter(k pushedKey) bool {
	if r.Form != Single || !r.Ordered() || !r.FirstSpec().IsScript() {
		return false
	}
	keys := r.Commands[0].KeyList()
	return keys.Len() == 1 && scriptHash(&r.Commands[0]) != k.script
}

// Record adds the pushes of a request, and charges their memory to its client. It first forgets atRisk, because the
// request waits for these keys.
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
			p.add(cmd.Args[cmd.Spec.LastKey], pushedKey{elements: int64(len(cmd.Args) - 2), at: r.Now, certain: true})
		case cmd.Spec.IsScript() && cmd.Spec.MayWrite():
			push := pushedKey{elements: pushesPerScript, at: r.Now, script: scriptHash(cmd)}
			for key := range cmd.Keys {
				p.add(key, push)
			}
		case len(cmd.Spec.KeySpecs) > 1 || cmd.Spec.GenericEvents: // it may store a whole collection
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

// Reset forgets all pushes, and frees their memory.
func (p *RecentPushes) Reset(client Client) {
	client.State().BackendBytes -= p.charged
	*p = RecentPushes{}
}

// destination returns the key that a command overwrites: the first one of ZUNIONSTORE, or the last one of RENAME.
func (c *Command) destination() (key []byte, ok bool) {
	specs := c.Spec.KeySpecs
	keys := c.KeyList()
	switch {
	case !c.Spec.MayWrite(), keys.Len() == 0, len(specs) == 0:
	case strings.HasPrefix(specs[0].Flags, "OW"):
		return keys.At(0), true
	case strings.HasPrefix(specs[len(specs)-1].Flags, "OW"):
		return keys.At(keys.Len() - 1), true
	}
	return nil, false
}

func (p *RecentPushes) add(key []byte, push pushedKey) {
	hash := maphash.Bytes(pushSeed, key)
	g := &p.newer
	k, found := g.byHash[hash]
	if !found {
		k = p.older.byHash[hash]
		delete(p.older.byHash, hash)
		p.makeRoom()
		k.from = int32(len(g.names))
		g.names = append(g.names, key...)
		k.to = int32(len(g.names))
	}
	k.elements += push.elements
	k.at = push.at
	k.script = push.script
	k.certain = k.certain || push.certain
	g.byHash[hash] = k
	g.mostKeys = max(g.mostKeys, len(g.byHash))
}

// makeRoom prepares the newer generation for another key.
func (p *RecentPushes) makeRoom() {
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

// EachRemoval calls visit for each declared key that may lose elements if it has more than keeps. certain is false
// for a script, and for a command that usually adds data, such as SET. A blocking command does not count, because
// it queues behind the other blocked clients.
func (r *Request) EachRemoval(visit func(key []byte, keeps int64, certain bool)) {
	for i := range r.Commands {
		cmd := &r.Commands[i]
		spec := cmd.Spec
		if !spec.MayWrite() || spec.Wait != nil {
			continue
		}
		var keeps int64
		keys := cmd.KeyList()
		n := keys.Len()
		if spec.Keeps != nil {
			keeps = spec.Keeps(cmd.Args)
		} else if spec.Pushes != command.NoPush {
			n-- // the destination
		}
		certain := !spec.IsScript() && spec.Flags&command.FlagDenyOOM == 0
		for k := 0; k < n && keeps < math.MaxInt32; k++ {
			visit(keys.At(k), keeps, certain)
		}
	}
	for i := range r.Ops {
		if op := &r.Ops[i]; op.Code != wire.OpGet {
			visit(op.Key, 0, op.Code == wire.OpDelete)
		}
	}
}
