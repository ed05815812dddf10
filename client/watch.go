package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// ChangeType identifies the kind of [Change] that was made to a key.
type ChangeType uint8

// The kinds of change that a [Watcher] reports.
const (
	Created  ChangeType = iota + 1 // the key did not exist before
	Modified                       // the value or only the expiry was changed
	Deleted
	Expired

	// Cleared means that all keys were deleted together by Flush or FLUSHALL. Each partition
	// reports it separately, with an empty Change.Key. The receiver should read its keys again.
	Cleared
)

// String returns the name of the change type in lower case, such as "created".
func (t ChangeType) String() string {
	if names := [...]string{"created", "modified", "deleted", "expired", "cleared"}; t >= Created && t <= Cleared {
		return names[t-1]
	}
	return "change " + strconv.Itoa(int(t))
}

// A Change describes one change to a watched key. A batch, transaction or script produces at most
// one Change for each key, which reflects its net effect.
type Change struct {
	Type  ChangeType
	Key   string
	Value []byte // new value; nil if the key was deleted or LeftOut is set
	// Version is the entry's version after the change. Within a partition, versions increase with
	// every write.
	Version uint64
	// LeftOut reports that the key has a value that was omitted from Value, because it is Typed or
	// larger than 1 MiB. Read the key to obtain its current value.
	LeftOut bool
	// Typed reports whether the value is a hash, a list or another Redis data type rather than a
	// plain value. Use a Feed to find out how such values change.
	Typed     bool
	ExpiresAt time.Time // zero if the entry never expires
	// Previous and PreviousVersion describe the entry before the change. Previous.Value is nil if
	// the old value was Typed or larger than 64 KiB.
	Previous        Previous
	PreviousVersion uint64
}

// A Watcher receives the changes to one key, or to all keys with a given prefix. Create one with
// [Client.Watch] or [Client.WatchPrefix].
//
// Only one goroutine at a time may iterate over [Watcher.Changes], but [Watcher.Position] may be
// called from any goroutine.
type Watcher struct {
	c      *Client
	key    string
	prefix bool
	// allDatabases is set by WithAllDatabases.
	allDatabases bool

	mu    sync.Mutex
	parts []watchedPartition // guarded by mu; grows when a partition splits
}

// watchedPartition tracks a Watcher's progress in one partition. A timeline identifies one branch
// of the partition's history; a new one begins when writes are lost or rolled back. Sending it with
// each request lets the server detect a position from another branch (see ErrOtherTimeline).
type watchedPartition struct {
	number   int
	pos      wire.WatchPosition // position after the last change that Changes yielded
	timeline changelog.Timeline // timeline of the last reply, or 0 if unknown
}

const (
	// watchWait is how long the server waits for a change before it sends an empty reply.
	watchWait = 5 * time.Second
	// watchTimeout is how long the client waits for a reply beyond watchWait when Options.Timeout
	// is disabled.
	watchTimeout = 10 * time.Second
	// watchRetryPause is the delay before retrying after a transient failure.
	watchRetryPause = 200 * time.Millisecond

	// One write can wake all of a client's watchers. If each received a large value immediately, the
	// replies would time out behind each other, and their retries would make the backlog grow. The
	// waiting requests therefore share watchReplyBytes, but each may receive at least minWatchReply.
	// Larger pages are requested separately, at most maxLargePages at a time.
	watchReplyBytes = 16 << 20
	minWatchReply   = 4 << 10
	maxLargePages   = 4
)

// Watch starts watching key for changes:
//
//	w, err := c.Watch(ctx, "config")
//	if err != nil {
//		return err
//	}
//	for change, err := range w.Changes(ctx) {
//		if err != nil {
//			return err
//		}
//		fmt.Println(change.Type, string(change.Value))
//	}
//
// The watch is active by the time Watch returns. [Watcher.Changes] yields every subsequent change
// exactly once and in order, even if nodes fail or restart. To start from the current value, read
// the key after calling Watch, and skip all changes up to and including the version that you read.
//
// To resume an earlier watch, pass the [After] option with a saved [Watcher.Position] or with the
// version of an entry. Unless the user may read a [Feed], changes that were made before this user
// began to watch are not available.
//
// The cluster retains the changes to watched keys for 10 minutes, up to 8 MiB per partition. A
// watcher that reads too slowly or resumes too late fails with [ErrCompacted]. It has then missed
// changes, and must start over by calling Watch and reading the keys again. The same applies after
// [ErrOtherTimeline]. After [ErrClusterReplaced], it also needs a new Client.
//
// A partition has room for 65,536 watches on different keys or prefixes. A Watcher does not have to
// be closed: near the limit, the cluster ends watches that no loop over [Watcher.Changes] has read
// for 10 seconds. If there are none, Watch fails with [ErrBusy].
func (c *Client) Watch(ctx context.Context, key string, opts ...Option) (*Watcher, error) {
	return c.watch(ctx, &Watcher{c: c, key: c.storedKey(key)}, opts)
}

// WatchPrefix is like [Client.Watch], but watches all keys in [Options.Database] that begin with
// prefix. A client for database 0 also accepts [WithAllDatabases]. The user needs permission to run
// both GET and SCAN.
//
// Changes within one partition are delivered in order, but there is no ordering between partitions.
// Keys that share a hash tag, such as "{user7}", always belong to the same partition.
//
// The server treats the empty prefix of database 0 as a watch on all databases, and the client
// filters the changes. Such a watch fails with [ErrCompacted] when another database is flushed.
func (c *Client) WatchPrefix(ctx context.Context, prefix string, opts ...Option) (*Watcher, error) {
	return c.watch(ctx, &Watcher{c: c, key: c.storedKey(prefix), prefix: true}, opts)
}

// watch implements Watch and WatchPrefix. It determines which partitions to watch and the starting
// position in each.
func (c *Client) watch(ctx context.Context, w *Watcher, opts []Option) (*Watcher, error) {
	after := ""
	for i := range opts {
		if opts[i].kind == optAllDatabases && w.prefix && c.prefix == "" {
			w.allDatabases = true
			continue
		}
		if opts[i].kind != optAfter {
			return nil, invalidArgument(wire.OpWatch.Name(), w.errorKey(), opts[i].unsupportedText())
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
		// For a single key, keep only the partition that owns it.
		w.parts = w.parts[t.partitionOf([]byte(w.key)):][:1]
	}
	if after != "" {
		return w, w.setPosition(after)
	}
	errs := make([]error, len(w.parts))
	var wg sync.WaitGroup
	for i := range w.parts {
		wg.Go(func() { errs[i] = w.begin(ctx, &w.parts[i]) })
	}
	wg.Wait()
	// A watch is told only about the splits that follow its start. Starting it has brought the
	// topology up to date, also on a router, so start over if that has revealed an earlier split.
	if w.prefix {
		t, err = c.Topology(ctx)
		if err == nil && len(t.Partitions) > len(w.parts) {
			return c.watch(ctx, w, opts)
		}
	}
	if err := cmp.Or(errors.Join(errs...), err); err != nil {
		return nil, err
	}
	return w, nil
}

// begin instructs a partition to start retaining changes, and stores the starting position in p. It
// then sends a second request whose only purpose is to learn the timeline.
func (w *Watcher) begin(ctx context.Context, p *watchedPartition) error {
	var reply wire.Response
	if err := w.request(ctx, *p, wire.Request{OpFlags: wire.WatchBegin}, 0, &reply); err != nil {
		return err
	}
	// The Version field holds a log index in the reply to WatchBegin, and the timeline in the reply
	// to any other WATCH request.
	p.pos = wire.WatchPosition{Index: reply.Version + 1}
	if w.request(ctx, *p, wire.Request{}, 0, &reply) == nil { // a persistent error will resurface in Changes
		p.timeline = changelog.Timeline(reply.Version)
	}
	return nil
}

// request sends a WATCH request to the leader of partition p and stores the response in *reply.
// The caller supplies any flags in req.
func (w *Watcher) request(
	ctx context.Context, p watchedPartition, req wire.Request, wait time.Duration, reply *wire.Response,
) error {
	if w.prefix {
		req.OpFlags |= wire.WatchPrefix
		w.c.nodes.SearchPartition(ctx, p.number) // the partition may have just been split off
	} else if r := w.c.nodes.Routes(); r != nil {
		p.number = r.PartitionOf([]byte(w.key)) // a split may have moved the key
	}
	body := wire.WatchBody{
		Partition: uint32(p.number),
		WaitMs:    uint32(wait.Milliseconds()),
		From:      p.pos,
		Timeline:  uint32(p.timeline),
		Key:       []byte(w.key),
	}
	// A request that does not wait is left to Options.Timeout if possible, which excludes the time
	// spent behind other calls. That matters when a program starts thousands of watches together.
	timeout := w.c.nodes.Timeout()
	if _, hasDeadline := ctx.Deadline(); hasDeadline || wait > 0 || timeout <= 0 {
		if timeout <= 0 {
			timeout = watchTimeout
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, wait+timeout)
		defer cancel()
	}
	req.Op = wire.OpWatch
	req.Body = body.Append(nil)
	err := w.c.nodes.Forward(ctx, p.number, &req, reply)
	if err == nil && reply.Status != wire.OK {
		err = &Error{
			Op: wire.OpWatch.Name(), Key: w.errorKey(), Status: Status(reply.Status),
			Message: string(reply.Body),
		}
	}
	return err
}

// A watchPage holds the changes from one WATCH reply, or the error that ended the watch.
type watchPage struct {
	part     int // index into Watcher.parts
	next     wire.WatchPosition
	timeline changelog.Timeline
	changes  []byte
	err      error
}

// Changes returns an iterator that yields changes as they occur. It blocks until the next change is
// available, and keeps retrying while no server responds.
//
// The iterator stops after yielding an error, which matches [ErrCanceled] if ctx is done. If the
// caller breaks out of the loop, another call to Changes resumes with the next change.
func (w *Watcher) Changes(ctx context.Context) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		pages := make(chan watchPage)
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		for started := 0; ; {
			for ; started < len(w.parts); started++ { // only this goroutine modifies w.parts
				part := started
				p := w.parts[started]
				wg.Go(func() { w.fetch(ctx, part, p, pages) })
			}
			select {
			case page := <-pages:
				if !w.yieldPage(&page, yield) {
					return
				}
			case <-ctx.Done():
				yield(Change{}, &Error{
					Op: wire.OpWatch.Name(), Key: w.errorKey(), Status: statusCanceled, Cause: ctx.Err(),
				})
				return
			}
		}
	}
}

// CatchUp is like [Watcher.Changes], but stops once it has yielded every change that was
// acknowledged before the iteration began. It yields an error if a partition is unavailable.
func (w *Watcher) CatchUp(ctx context.Context) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		w.c.watchPolls.Add(1)
		defer w.c.watchPolls.Add(-1)
		for part := 0; part < len(w.parts); part++ { // a split can add a partition
			// Beginning a watch commits a log entry, which follows all acknowledged writes.
			end := w.parts[part]
			if err := w.begin(ctx, &end); err != nil {
				yield(Change{}, err)
				return
			}
			for w.parts[part].pos.Index < end.pos.Index {
				page := w.poll(ctx, part, w.parts[part], 0)
				if !w.yieldPage(&page, yield) {
					return
				}
			}
		}
	}
}

// fetch polls one partition and sends its pages on the pages channel, until ctx is done or a
// permanent error occurs. It requests the next page only after the previous one has been received,
// which bounds memory use when the consumer is slow.
func (w *Watcher) fetch(ctx context.Context, part int, p watchedPartition, pages chan<- watchPage) {
	w.c.watchPolls.Add(1)
	defer w.c.watchPolls.Add(-1)
	var polls pacer
	for ctx.Err() == nil {
		page := w.poll(ctx, part, p, watchWait)
		if isTransient(page.err) {
			polls.wait(ctx)
			continue
		}
		p.pos = page.next
		p.timeline = page.timeline
		w.handOver(ctx, p, page, pages)
		if page.err != nil {
			return
		}
		if len(page.changes) == 0 {
			polls.wait(ctx)
		}
	}
}

// poll requests the page after position p, and waits up to the given time for its first change.
func (w *Watcher) poll(ctx context.Context, part int, p watchedPartition, wait time.Duration) watchPage {
	var reply wire.Response
	page := watchPage{part: part}
	page.err = w.request(ctx, p, w.limitedRequest(), wait, &reply)
	if errors.Is(page.err, ErrTooLarge) {
		page.err = w.requestLargePage(ctx, p, &reply)
	}
	if page.err == nil {
		page.timeline = changelog.Timeline(reply.Version)
		page.next, page.changes, page.err = wire.DecodeWatchReply(reply.Body)
	}
	return page
}

// limitedRequest returns a request whose reply is limited to its share of watchReplyBytes.
func (w *Watcher) limitedRequest() wire.Request {
	share := max(watchReplyBytes/w.c.watchPolls.Load(), minWatchReply)
	return wire.Request{Flags: wire.FlagReplyLimit, ReplyLimit: uint32(share)}
}

// requestLargePage requests the changes that did not fit in the reply to a limited request.
func (w *Watcher) requestLargePage(ctx context.Context, p watchedPartition, reply *wire.Response) error {
	select {
	case w.c.largePages <- struct{}{}:
		defer func() { <-w.c.largePages }()
	case <-ctx.Done(): // the request fails without being sent
	}
	return w.request(ctx, p, wire.Request{}, 0, reply)
}

// handOver sends page on the pages channel, unless ctx is done first. While the consumer is busy, it
// keeps sending requests from position p, so that the server does not consider the watch idle.
func (w *Watcher) handOver(ctx context.Context, p watchedPartition, page watchPage, pages chan<- watchPage) {
	for {
		select {
		case pages <- page:
			return
		case <-ctx.Done():
			return
		case <-time.After(watchWait):
		}
		if page.err == nil {
			// The next poll reports any lasting error.
			_ = w.request(ctx, p, w.limitedRequest(), 0, new(wire.Response))
		}
	}
}

// isTransient reports whether err describes a condition from which the cluster may recover.
func isTransient(err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrTimeout) ||
		errors.Is(err, ErrBusy) || errors.Is(err, ErrNoSpace)
}

// yieldPage yields each change in page and advances the watcher's position accordingly. It returns
// false if the iteration should stop.
func (w *Watcher) yieldPage(page *watchPage, yield func(Change, error) bool) bool {
	for rest := page.changes; page.err == nil && len(rest) > 0; {
		var c wire.Change
		rest, page.err = c.Decode(rest)
		if page.err != nil {
			break
		}
		pos := wire.WatchPosition{Index: c.At.Index, Seen: c.At.Seen + 1}
		if c.Type == wire.ChangeSplit {
			// In a split record, Previous holds the number of the new partition.
			w.addPartition(int(c.Previous), c.At.Index)
			w.advance(page, pos)
			continue
		}
		if !w.prefix && c.Type != wire.ChangeExpire {
			pos = wire.WatchPosition{Index: c.At.Index + 1} // a log entry changes a key at most once
		}
		w.advance(page, pos)
		if w.wants(&c) && !yield(w.changeOf(&c), nil) {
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

// wants reports whether a change concerns the watched database. A prefix in database 0, such as the
// empty one, can also match the stored keys of the other databases.
func (w *Watcher) wants(c *wire.Change) bool {
	watched, _ := database.Split([]byte(w.key))
	changed, _ := database.Split(c.Key)
	return changed == watched || w.allDatabases || c.Type == wire.ChangeClear
}

// changeOf converts a change from its wire form to its public form.
func (w *Watcher) changeOf(c *wire.Change) Change {
	change := Change{
		Type:            Modified,
		Key:             w.c.userKey(string(c.Key)),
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

// addPartition starts watching a new partition from the log index at which it was split off.
func (w *Watcher) addPartition(number int, index uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.watches(number) {
		w.parts = append(w.parts, watchedPartition{number: number, pos: wire.WatchPosition{Index: index + 1}})
	}
}

func (w *Watcher) watches(partition int) bool {
	return slices.ContainsFunc(w.parts, func(p watchedPartition) bool { return p.number == partition })
}

// advance records a new position for the partition from which page came.
func (w *Watcher) advance(page *watchPage, pos wire.WatchPosition) {
	w.mu.Lock()
	w.parts[page.part].pos = pos
	w.parts[page.part].timeline = page.timeline
	w.mu.Unlock()
}

// Position returns the position after the last change that [Watcher.Changes] has yielded. Pass it
// to [After] to resume the watch later. The position also advances while the watched keys do not
// change.
//
// Store the position together with the data that you derive from the changes, so that a restarted
// program neither misses a change nor processes one twice.
//
// For a single key, the position consists of the version up to which all changes have been seen,
// followed by the timeline, as in "17@9f3c01aa". For a prefix, it contains one such element for
// each partition.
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

// setPosition restores the watcher's state from a result of Position. The position of a prefix
// watch does not include partitions that were split off later. The watcher discovers those from the
// split records in their parents' changes.
func (w *Watcher) setPosition(text string) error {
	invalid := invalidArgument(wire.OpWatch.Name(), w.errorKey(),
		fmt.Sprintf("%q is not a position for this watch", text))
	if !w.prefix {
		if w.parts[0].parse(text) != nil {
			return invalid
		}
		return nil
	}
	w.parts = nil
	for part := range strings.SplitSeq(text, ",") {
		name, pos, _ := strings.Cut(part, ":")
		number, err := strconv.ParseUint(name, 10, 16)
		p := watchedPartition{number: int(number)}
		if err != nil || p.parse(pos) != nil || w.watches(p.number) {
			return invalid
		}
		w.parts = append(w.parts, p)
	}
	return nil
}

// text formats the position within the partition. For example, "17" is the position after all
// changes up to version 17, and "17+2" additionally includes the first two changes of the next log
// entry. The timeline is appended if it is known.
func (p *watchedPartition) text() string {
	text := strconv.FormatUint(p.pos.Index-1, 10)
	if p.pos.Seen > 0 {
		text += "+" + strconv.FormatUint(uint64(p.pos.Seen), 10)
	}
	if p.timeline != 0 {
		text += "@" + p.timeline.String()
	}
	return text
}

// parse parses a position in the format that the text method produces.
func (p *watchedPartition) parse(text string) error {
	text, timelineErr := p.timeline.Cut(text)
	version, changes, more := strings.Cut(text, "+")
	if !more {
		changes = "0"
	}
	index, indexErr := strconv.ParseUint(version, 10, 63)
	seen, seenErr := strconv.ParseUint(changes, 10, 32)
	p.pos = wire.WatchPosition{Index: index + 1, Seen: uint32(seen)}
	return errors.Join(timelineErr, indexErr, seenErr)
}

// After makes [Client.Watch], [Client.WatchPrefix] or [Client.Feed] resume after a position that
// was returned by [Watcher.Position] or [Feed.Position]. When watching a single key, the position
// may also be an entry's version, formatted as a decimal number.
func After(position string) Option { return Option{kind: optAfter, text: position} }

// errorKey returns the watched key or prefix as the caller gave it, for use in errors.
func (w *Watcher) errorKey() string { return w.c.userKey(w.key) }
