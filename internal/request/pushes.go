package request

import (
	"bytes"
	"hash/maphash"
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// MaxHandover is how long a write waits for a blocked client to fetch its element.
const MaxHandover = 200 * time.Millisecond

const (
	// A connection forgets its pushes when they exceed one of these limits.
	maxPushedKeys     = 1024
	maxPushedKeyBytes = 32 << 10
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
	byHash map[uint64]pushedKey
	names  []byte // the keys, one after the other, so that a push allocates nothing
}

type pushedKey struct {
	from, to int32 // its name is names[from:to]
	elements int64 // at most so many were added
	at       int64 // unix ms of the latest push
	certain  bool  // a command has pushed, not only a script that may have
}

var pushSeed = maphash.MakeSeed()

// AtRisk returns copies of the keys from which a request may remove a recently pushed element.
func (p *RecentPushes) AtRisk(r *Request) (keys [][]byte) {
	if len(p.byHash) == 0 {
		return nil
	}
	add := func(k pushedKey) {
		if r.Now-k.at < pushLifetimeMs && len(keys) < maxPushedKeys {
			keys = append(keys, bytes.Clone(p.names[k.from:k.to]))
		}
	}
	if r.removesAllKeys() {
		for _, k := range p.byHash {
			add(k)
		}
		return keys
	}
	r.EachRemoval(func(key []byte, keeps int64, certain bool) {
		// Queues such as BullMQ send one script after the other on the same keys. They would all have to wait
		// if a possible push and a possible removal were enough.
		k, found := p.byHash[maphash.Bytes(pushSeed, key)]
		if found && k.elements > keeps && (certain || k.certain) {
			add(k)
		}
	})
	return keys
}

// Record adds the pushes of a request. It first forgets atRisk, because the request waits for these keys.
func (p *RecentPushes) Record(r *Request, atRisk [][]byte) {
	for _, key := range atRisk {
		delete(p.byHash, maphash.Bytes(pushSeed, key))
	}
	for i := range r.Commands {
		switch cmd := &r.Commands[i]; {
		case cmd.Spec.Pushes == command.StreamPush:
			p.add(cmd.Args[1], 1, true, r.Now)
		case cmd.Spec.Pushes != command.NoPush:
			p.add(cmd.Args[cmd.Spec.LastKey], len(cmd.Args)-2, true, r.Now)
		case cmd.Spec.IsScript() && cmd.Spec.MayWrite():
			for key := range cmd.Keys {
				p.add(key, pushesPerScript, false, r.Now)
			}
		}
	}
}

func (p *RecentPushes) add(key []byte, elements int, certain bool, now int64) {
	if p.byHash == nil {
		p.byHash = map[uint64]pushedKey{}
	}
	hash := maphash.Bytes(pushSeed, key)
	k, found := p.byHash[hash]
	if !found {
		isFull := len(p.byHash) == maxPushedKeys || len(p.names) > maxPushedKeyBytes
		if isFull || len(p.byHash) == 0 {
			clear(p.byHash)
			p.names = p.names[:0]
		}
		k.from = int32(len(p.names))
		p.names = append(p.names, key...)
		k.to = int32(len(p.names))
	}
	k.elements += int64(elements)
	k.at = now
	k.certain = k.certain || certain
	p.byHash[hash] = k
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
