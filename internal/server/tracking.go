package server

import (
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/auth"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// tracker is a client that has a cache of its own and has sent CLIENT TRACKING ON. The server tells it which of its keys have changed:
//
//	before a read     its keys are registered, so no later change is missed
//	after the reply   come the changes of the command's keys. If a read has seen one of them, it is told in vain
//	before the reply  come the changes of other keys, so that a client that sees a new value does not find older ones in its cache
type tracker struct {
	// route is what other goroutines know of the connections; nil: the tracking has ended. The table
	// may have the tracker for long after that, so end also clears s and redirect.
	route atomic.Pointer[trackerRoute]

	s        *respSession
	optIn    bool
	optOut   bool
	bcast    bool
	noLoop   bool
	choice   int      // CLIENT CACHING for the next command: 1 yes, -1 no, 0 not sent
	prefixes []string // with BCAST
	redirect *Session // nil: to the client itself

	// own collects the changes during a command of the client, with NOLOOP: those that it has made are dropped afterwards.
	mu         sync.Mutex
	collecting bool         // guarded by mu
	own        []changedKey // guarded by mu
	ownBytes   int          // guarded by mu
}

// trackerRoute is the connection that reads keys, and the one that gets the invalidations.
type trackerRoute struct{ reader, target *Session }

// invalidations are those that a client has not been sent yet.
type invalidations struct {
	s       *respSession
	arrived wait
	mu      sync.Mutex
	keys    []changedKey
	bytes   int // of keys; charged with queueMessage
	all     bool
	after   uint64 // log position that must be safe first
}

type changedKey struct {
	key     string
	version uint64
	after   uint64
	// prefix is that of BCAST. The keys of a prefix have a message together, as in Redis; other keys have one each.
	prefix *string
}

// bytes returns the memory of a change that waits.
func (k *changedKey) bytes() int { return len(k.key) + changedKeyOverhead }

const (
	changedKeyOverhead = 96
	// maxInvalidationBytes limits the invalidations that wait for the session's goroutine: about 10,000
	// short keys. With more, the client is told that all keys have changed.
	maxInvalidationBytes = 1 << 20
)

// inbox returns the invalidations of a session. It is safe for concurrent use.
func (s *Session) inbox() *invalidations {
	if in := s.meta.inbox.Load(); in != nil {
		return in
	}
	in := &invalidations{s: &s.resp}
	in.arrived.s, in.arrived.push = s, in.deliver
	if !s.meta.inbox.CompareAndSwap(nil, in) {
		return s.meta.inbox.Load()
	}
	return in
}

func (t *tracker) target() *Session {
	if t.redirect != nil {
		return t.redirect
	}
	return t.s.Session
}

// tell must not block, because the key is locked.
func (t *tracker) tell(k changedKey) {
	if t.noLoop {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.collecting && t.ownBytes+k.bytes() <= maxInvalidationBytes {
			t.own = append(t.own, k)
			t.ownBytes += k.bytes()
			return
		}
	}
	t.pass(k)
}

// pass puts a change into the inbox, if the reader's user may know the key. A client that has read
// the key with earlier rights is told that all keys have changed, so its cache does not keep it.
func (t *tracker) pass(k changedKey) {
	switch r := t.route.Load(); {
	case r == nil:
	case allowsChange(r.reader.sharedUser(), k):
		t.add(func(in *invalidations) { in.add(k) })
	case k.prefix == nil:
		t.tellAll()
	}
}

func allowsChange(user *auth.User, k changedKey) bool {
	return user.AllKeys() || user.AllowsKey([]byte(k.key))
}

// add appends a change. in.mu is held.
func (in *invalidations) add(k changedKey) {
	in.after = max(in.after, k.after)
	if in.all || in.bytes+k.bytes() > maxInvalidationBytes || !in.s.queueMessage(k.bytes()) {
		in.all = true
		return
	}
	in.keys = append(in.keys, k)
	in.bytes += k.bytes()
}

// collect begins to collect changes, for clients with NOLOOP.
func (t *tracker) collect() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.collecting = t.noLoop
}

// passOthers ends collect, and passes on what the client has not changed itself. version is that of its write.
func (t *tracker) passOthers(keys []changedKey, version uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, k := range t.own {
		if version == 0 || k.version != version || !contains(keys, k) {
			t.pass(k)
		}
	}
	t.collecting, t.own, t.ownBytes = false, nil, 0
}

func contains(keys []changedKey, k changedKey) bool {
	return slices.ContainsFunc(keys, func(o changedKey) bool { return o.key == k.key })
}

func (t *tracker) tellAll() { t.add(func(in *invalidations) { in.all = true }) }

func (t *tracker) add(change func(in *invalidations)) {
	r := t.route.Load()
	if r == nil || r.target.closed.Load() {
		return
	}
	to := r.target
	in := to.inbox()
	in.mu.Lock()
	first := len(in.keys) == 0 && !in.all
	change(in)
	in.mu.Unlock()
	if first {
		to.link.deliver(&in.arrived)
	}
}

// take empties the inbox. keep (optional) says which keys stay in it.
func (in *invalidations) take(keep func(changedKey) bool) (keys []changedKey, all bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	keys, all = in.keys, in.all
	kept := 0
	in.keys, in.all = nil, false
	if keep != nil && !all {
		for _, k := range keys {
			if keep(k) {
				in.keys = append(in.keys, k)
				kept += k.bytes()
			}
		}
		keys = slices.DeleteFunc(keys, keep)
	}
	in.s.dequeueMessages(in.bytes - kept)
	in.bytes = kept
	in.s.depend(in.after)
	return keys, all
}

// deliver sends the invalidations behind the replies to all earlier commands.
func (in *invalidations) deliver() {
	s := in.s
	keys, all := in.take(nil)
	if s.closing || s.closed.Load() || !all && len(keys) == 0 {
		return
	}
	w := s.writer()
	start := len(w.Buf)
	in.write(w, keys, all)
	size := len(w.Buf) - start
	if s.queue.head == nil {
		s.wroteMessages(size)
		return
	}
	// A command such as BLPOP can keep the message in the queue for ever.
	if size += waitOverhead; s.queueMessage(size) {
		s.queue.tail.messageBytes = size
	}
	s.drain()
}

// waitOverhead is the memory of a wait without its reply.
const waitOverhead = int(unsafe.Sizeof(wait{}))

// invalidationChannel is where clients with RESP2 get the invalidations of other clients (REDIRECT).
const invalidationChannel = "__redis__:invalidate"

// write writes the invalidations that the user may get now. It may change keys.
func (in *invalidations) write(w *resp.Writer, keys []changedKey, all bool) {
	user := in.s.currentUser()
	keys = slices.DeleteFunc(keys, func(k changedKey) bool {
		denied := !allowsChange(user, k)
		all = all || denied && k.prefix == nil // see pass
		return denied
	})
	if all {
		in.writeMessage(w, nil)
		return
	}
	for len(keys) > 0 {
		if keys[0].prefix == nil {
			in.writeMessage(w, keys[:1])
			keys = keys[1:]
			continue
		}
		together, rest := keys[:1:1], []changedKey(nil)
		for _, k := range keys[1:] {
			switch {
			case k.prefix != keys[0].prefix:
				rest = append(rest, k)
			case !contains(together, k):
				together = append(together, k)
			}
		}
		in.writeMessage(w, together)
		keys = rest
	}
}

// writeMessage writes one message; without keys, it is about all keys.
func (in *invalidations) writeMessage(w *resp.Writer, keys []changedKey) {
	if in.s.w.Proto == 3 {
		w.Push(2)
		w.BulkString("invalidate")
	} else {
		if in.s.subscriptions == nil {
			return
		}
		if _, ok := in.s.subscriptions.names[pubsub.Channel][invalidationChannel]; !ok {
			return
		}
		w.Array(3)
		w.BulkString("message")
		w.BulkString(invalidationChannel)
	}
	if keys == nil {
		w.NullArray()
		return
	}
	w.Array(len(keys))
	for _, k := range keys {
		_, key := database.Split([]byte(k.key))
		w.Bulk(key)
	}
}

// serve executes a command of a client with a cache.
func (t *tracker) serve(spec *command.Spec, args [][]byte) {
	s, redirects := t.s, t.redirect != nil // the command may end the tracking
	read, used := t.keysOf(spec, args)
	t.register(read)
	mark, inline := len(s.w.Buf), s.queue.head == nil
	s.inline.version = 0
	t.collect()
	s.serveNow(spec, args)
	t.passOthers(used, s.inline.version)
	if s.resp.held.full {
		return // it will be executed later
	}
	if !s.transaction.open && spec.FullName() != "client|caching" {
		t.choice = 0
	}
	switch in := s.meta.inbox.Load(); {
	case s.forwards != nil && len(read) > 0 && !redirects:
		// Other nodes do not tell this one of changes. So the client must not keep the value.
		s.inbox().write(s.writer(), read, false)
		s.drain()
	case in != nil && inline && s.queue.head == nil && !redirects:
		in.insert(mark, read, used)
	}
}

// insert writes the invalidations of keys that the command has not used in front of its reply, which begins at mark. The others follow, because
// arrived is still on its way while there are any.
func (in *invalidations) insert(mark int, read, used []changedKey) {
	keys, all := in.take(func(k changedKey) bool { return contains(used, k) })
	if all || len(keys) > 0 {
		w := resp.Writer{Proto: in.s.w.Proto}
		in.write(&w, keys, all)
		in.s.w.Buf = slices.Insert(in.s.w.Buf, min(mark, len(in.s.w.Buf)), w.Buf...)
		in.s.wroteMessages(len(w.Buf))
	}
	if all { // the value may be older
		in.mu.Lock()
		for _, k := range read {
			in.add(k)
		}
		in.mu.Unlock()
	}
}

// keysOf returns the keys that a command uses, and those that it reads and the client may cache.
func (t *tracker) keysOf(spec *command.Spec, args [][]byte) (read, used []changedKey) {
	caches := !t.bcast && (!t.optIn || t.choice == 1) && (!t.optOut || t.choice != -1)
	add := func(spec *command.Spec, args [][]byte) {
		keys := spec.KeysOf(args)
		for i := range keys.Len() {
			k := changedKey{key: string(keys.At(i))}
			if used = append(used, k); caches && (spec.Kind == command.KindRead || spec.Kind == command.KindScript) {
				read = append(read, k)
			}
		}
	}
	if add(spec, args); spec.Name == "exec" {
		for _, c := range t.s.transaction.queue {
			add(c.spec, c.args)
		}
	}
	return read, used
}

// register adds the keys that a command is about to read to the table.
func (t *tracker) register(read []changedKey) {
	if t.s.forwards == nil {
		for _, k := range read {
			t.s.srv.tracking.add(k.key, t)
		}
	}
}

// end stops the tracking. The table forgets the client when its keys change, or when room is needed.
func (t *tracker) end() {
	s := t.s
	t.route.Store(nil)
	t.s, t.redirect = nil, nil
	s.srv.tracking.leave(t)
	s.account.Give(prefixBytes(t.prefixes))
	s.srv.node.Observation().Interest(-1)
	t.prefixes = nil
}
