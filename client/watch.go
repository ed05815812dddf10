package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// ChangeType is the kind of a change of a key.
type ChangeType uint8

// The types of changes.
const (
	Created  ChangeType = iota + 1 // the key did not exist
	Modified                       // also when only its expiry changes
	Deleted
	Expired

	// All keys were deleted together, by Flush or FLUSHALL. Change.Key is empty. Each partition
	// reports it: read the keys again.
	Cleared
)

// String returns the name in lower case.
func (t ChangeType) String() string {
	if names := [...]string{"created", "modified", "deleted", "expired", "cleared"}; t >= Created && t <= Cleared {
		return names[t-1]
	}
	return "change " + strconv.Itoa(int(t))
}

// Change is one change of a watched key. A batch, transaction or script changes a key at most once:
// what counts is the result.
type Change struct {
	Type    ChangeType
	Key     string
	Value   []byte // nil: deleted, or left out
	Version uint64 // of the entry after the change. In one partition, versions grow with each write
	// LeftOut is set if the key has a value that is not in Value, because it is Typed or has more
	// than 1 MiB. Read the key to get the current one.
	LeftOut bool
	// Typed is set if the value is a hash, a list or another type of Redis, not a byte string. A Feed
	// shows how such values change.
	Typed     bool
	ExpiresAt time.Time // zero: never
	// Previous is the entry before the change. Its value is nil if it is Typed or has more than 64 KiB.
	Previous        Previous
	PreviousVersion uint64
}

// Watcher receives the changes of a key or of a prefix. Use its Changes in one goroutine; Position
// is safe for concurrent use.
type Watcher struct {
	c      *Client
	key    string
	prefix bool

	mu    sync.Mutex
	parts []watchedPartition // guarded by mu; a split adds one
}

type watchedPartition struct {
	number   int
	at       wire.WatchPosition // after the last change that Changes has returned
	timeline changelog.Timeline // of the last reply; 0: not known
}

const (
	// watchWait is how long a server waits for a change before it answers without one.
	watchWait = 5 * time.Second
	// watchTimeout is how much longer the client waits for that answer, if Options.Timeout is not set.
	watchTimeout = 10 * time.Second
	// watchRetryPause is the pause after a transient failure.
	watchRetryPause = 200 * time.Millisecond
)

// Watch subscribes to the changes of a key:
//
//	w, err := c.Watch(ctx, "config")
//	if err != nil { return err }
//	for change, err := range w.Changes(ctx) {
//		if err != nil { return err }
//		fmt.Println(change.Type, string(change.Value))
//	}
//
// When Watch returns, the watch is in place: Changes returns every change from then on, once and in
// order, also if nodes fail or restart meanwhile. To begin with the current value, read the key
// after Watch, and skip the changes up to its version.
//
// After continues an earlier watch, from a Watcher's Position or from the version of an entry.
//
// The cluster remembers the changes of watched keys for 10 minutes, and at most 8 MiB in each
// partition. A watcher that reads too slowly or returns too late gets ErrCompacted. It has then
// missed changes, and has to start again: Watch, and read the keys. The same holds after
// ErrOtherTimeline.
func (c *Client) Watch(ctx context.Context, key string, opts ...Option) (*Watcher, error) {
	return c.watch(ctx, &Watcher{c: c, key: c.stored(key)}, opts)
}

// WatchPrefix is Watch for all keys that begin with a prefix. The keys of one partition are in the
// order of their changes; there is no order between partitions. Keys with a common {tag} are in one
// partition.
func (c *Client) WatchPrefix(ctx context.Context, prefix string, opts ...Option) (*Watcher, error) {
	return c.watch(ctx, &Watcher{c: c, key: c.stored(prefix), prefix: true}, opts)
}

func (c *Client) watch(ctx context.Context, w *Watcher, opts []Option) (*Watcher, error) {
	after := ""
	for i := range opts {
		if opts[i].kind != optAfter {
			return nil, invalidArgument(wire.OpWatch.Name(), w.key, opts[i].misplaced())
		}
		after = opts[i].text
	}
	t, err := c.Topology(ctx)
	if err != nil {
		return nil, err
	}
	w.parts = make([]watchedPartition, len(t.Partitions))
	for i := range w.parts {
		w.parts[i].number = i
	}
	if !w.prefix {
		w.parts = w.parts[t.partitionOf([]byte(w.key)):][:1]
	}
	if after != "" {
		return w, w.setPosition(after)
	}
	errs := make([]error, len(w.parts))
	var all sync.WaitGroup
	for i := range w.parts {
		all.Go(func() { errs[i] = w.begin(ctx, &w.parts[i]) })
	}
	all.Wait()
	if r := c.routes.Load(); w.prefix && r != nil && len(r.parts) > len(w.parts) { // see discoverPartitions
		return c.watch(ctx, w, opts)
	}
	return w, errors.Join(errs...)
}

// begin lets a partition remember the changes from now on. The second request only learns the timeline.
func (w *Watcher) begin(ctx context.Context, p *watchedPartition) error {
	var reply wire.Response
	if err := w.request(ctx, *p, wire.WatchBegin, 0, &reply); err != nil {
		return err
	}
	p.at = wire.WatchPosition{Index: reply.Version + 1}
	if w.request(ctx, *p, 0, 0, &reply) == nil { // Changes meets an error that lasts
		p.timeline = changelog.Timeline(reply.Version)
	}
	return nil
}

// request sends a request to the leader of a partition.
func (w *Watcher) request(
	ctx context.Context, p watchedPartition, flags uint8, wait time.Duration, reply *wire.Response,
) error {
	if w.prefix {
		flags |= wire.WatchPrefix
		w.c.searchPartition(ctx, p.number) // it may have just been split off
	} else if r := w.c.routes.Load(); r != nil {
		p.number = r.slots.Of([]byte(w.key)) // it may have been split since
	}
	body := wire.WatchBody{
		Partition: uint32(p.number),
		WaitMs:    uint32(wait.Milliseconds()),
		From:      p.at,
		Timeline:  uint32(p.timeline),
		Key:       []byte(w.key),
	}
	timeout := w.c.opts.Timeout
	if timeout <= 0 {
		timeout = watchTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, wait+timeout)
	defer cancel()
	req := wire.Request{Op: wire.OpWatch, OpFlags: flags, Body: body.Append(nil)}
	err := rawClient{w.c}.Forward(ctx, p.number, &req, reply)
	if err == nil && reply.Status != wire.OK {
		err = &Error{Op: wire.OpWatch.Name(), Key: w.key, Status: Status(reply.Status), Message: string(reply.Body)}
	}
	return err
}

// watchPage is a reply with changes.
type watchPage struct {
	part     int // index in Watcher.parts
	next     wire.WatchPosition
	timeline changelog.Timeline
	changes  []byte
	err      error
}

// Changes returns the changes as they happen. The loop ends when ctx ends, or with an error. After
// a break, another call continues with the next change. While no server answers, Changes keeps trying.
func (w *Watcher) Changes(ctx context.Context) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		pages := make(chan watchPage)
		var all sync.WaitGroup
		defer all.Wait()
		defer cancel()
		for fetched := 0; ; {
			for ; fetched < len(w.parts); fetched++ { // only this goroutine changes w.parts
				part := fetched
				p := w.parts[fetched]
				all.Go(func() { w.fetch(ctx, part, p, pages) })
			}
			select {
			case page := <-pages:
				if !w.yieldPage(&page, yield) {
					return
				}
			case <-ctx.Done():
				yield(Change{}, &Error{Op: wire.OpWatch.Name(), Key: w.key, Status: statusCanceled, Cause: ctx.Err()})
				return
			}
		}
	}
}

// fetch sends the pages of one partition to a channel, until ctx ends or there is a permanent
// error. It fetches a page when the loop has taken the previous one, so a slow loop needs little memory.
func (w *Watcher) fetch(ctx context.Context, part int, p watchedPartition, pages chan<- watchPage) {
	for {
		var reply wire.Response
		page := watchPage{part: part}
		page.err = w.request(ctx, p, 0, watchWait, &reply)
		if isTransient(page.err) {
			if !timeutil.Sleep(ctx, watchRetryPause) {
				return
			}
			continue
		}
		if page.err == nil {
			page.timeline = changelog.Timeline(reply.Version)
			page.next, page.changes, page.err = wire.DecodeWatchReply(reply.Body)
		}
		select {
		case pages <- page:
		case <-ctx.Done():
			return
		}
		if page.err != nil {
			return
		}
		p.at = page.next
		p.timeline = page.timeline
	}
}

// isTransient reports whether the cluster may recover from an error.
func isTransient(err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrTimeout) ||
		errors.Is(err, ErrBusy) || errors.Is(err, ErrNoSpace)
}

// yieldPage gives the changes of a page to the loop. It returns false if the loop ends.
func (w *Watcher) yieldPage(page *watchPage, yield func(Change, error) bool) bool {
	for rest := page.changes; page.err == nil && len(rest) > 0; {
		var c wire.Change
		rest, page.err = c.Decode(rest)
		if page.err != nil {
			break
		}
		at := wire.WatchPosition{Index: c.At.Index, Seen: c.At.Seen + 1}
		if c.Type == wire.ChangeSplit {
			w.addPartition(int(c.Previous), c.At.Index)
			w.advance(page, at)
			continue
		}
		if !w.prefix && c.Type != wire.ChangeExpire {
			at = wire.WatchPosition{Index: c.At.Index + 1} // an entry of the log changes a key once
		}
		w.advance(page, at)
		if !yield(w.changeOf(&c), nil) {
			return false
		}
	}
	if page.err != nil {
		yield(Change{}, page.err)
		return false
	}
	w.advance(page, page.next)
	return true
}

func (w *Watcher) changeOf(c *wire.Change) Change {
	change := Change{
		Type:            Modified,
		Key:             w.c.shown(string(c.Key)),
		Version:         c.At.Index,
		LeftOut:         c.ValueCut || (c.Kind != 0 && c.Type == wire.ChangePut),
		Typed:           c.Kind != 0,
		ExpiresAt:       expiryTime(c.ExpireAt),
		Previous:        Previous{Found: c.Previous != 0, Value: c.Old},
		PreviousVersion: c.Previous,
	}
	if c.Type == wire.ChangePut && !c.ValueCut && !change.Typed {
		change.Value = c.Value
	}
	if len(c.Old) == 0 && (c.OldCut || change.Typed) {
		change.Previous.Value = nil
	}
	switch {
	case c.Type == wire.ChangeDelete:
		change.Type = Deleted
	case c.Type == wire.ChangeExpire:
		change.Type = Expired
	case c.Type == wire.ChangeClear:
		change.Type = Cleared
	case c.Previous == 0:
		change.Type = Created
	}
	return change
}

// addPartition follows a partition from the index at which it was split off.
func (w *Watcher) addPartition(number int, index uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.follows(number) {
		w.parts = append(w.parts, watchedPartition{number: number, at: wire.WatchPosition{Index: index + 1}})
	}
}

func (w *Watcher) follows(partition int) bool {
	return slices.ContainsFunc(w.parts, func(p watchedPartition) bool { return p.number == partition })
}

func (w *Watcher) advance(page *watchPage, at wire.WatchPosition) {
	w.mu.Lock()
	w.parts[page.part].at = at
	w.parts[page.part].timeline = page.timeline
	w.mu.Unlock()
}

// Position returns the position after the last change that Changes has returned, for After. It also
// advances when the key does not change. Store it with the data that you derive from the changes,
// so that a restarted program neither misses a change nor sees one twice.
//
// The position of a key is the version up to which all changes are known, and its timeline, such as
// 17@9f3c01aa. That of a prefix has one for each partition.
func (w *Watcher) Position() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.prefix {
		return w.parts[0].text()
	}
	texts := make([]string, len(w.parts))
	for i, p := range w.parts {
		texts[i] = strconv.Itoa(p.number) + ":" + p.text()
	}
	return strings.Join(texts, ",")
}

// setPosition reads a Position. That of a prefix lacks the partitions that were split off later: the
// changes of their parents name them.
func (w *Watcher) setPosition(text string) error {
	invalid := invalidArgument(wire.OpWatch.Name(), w.key, fmt.Sprintf("%q is not a position of this watch", text))
	if !w.prefix {
		if w.parts[0].parse(text) != nil {
			return invalid
		}
		return nil
	}
	w.parts = nil
	for part := range strings.SplitSeq(text, ",") {
		name, place, _ := strings.Cut(part, ":")
		number, badNumber := strconv.ParseUint(name, 10, 16)
		p := watchedPartition{number: int(number)}
		if badNumber != nil || p.parse(place) != nil || w.follows(p.number) {
			return invalid
		}
		w.parts = append(w.parts, p)
	}
	return nil
}

// text returns the place: 17 is after all changes up to version 17, and 17+2 also after two changes of the next
// entry. The timeline follows if it is known.
func (p *watchedPartition) text() string {
	text := strconv.FormatUint(p.at.Index-1, 10)
	if p.at.Seen > 0 {
		text += "+" + strconv.FormatUint(uint64(p.at.Seen), 10)
	}
	if p.timeline != 0 {
		text += "@" + p.timeline.String()
	}
	return text
}

// parse reads the result of text.
func (p *watchedPartition) parse(text string) error {
	text, badTimeline := p.timeline.Cut(text)
	version, changes, more := strings.Cut(text, "+")
	if !more {
		changes = "0"
	}
	index, badIndex := strconv.ParseUint(version, 10, 63)
	seen, badSeen := strconv.ParseUint(changes, 10, 32)
	p.at = wire.WatchPosition{Index: index + 1, Seen: uint32(seen)}
	return errors.Join(badTimeline, badIndex, badSeen)
}

// After lets Watch, WatchPrefix and Feed continue after a position: see Watcher.Position and
// Feed.Position. For a key, it can also be the version of an entry.
func After(position string) Option { return Option{kind: optAfter, text: position} }
