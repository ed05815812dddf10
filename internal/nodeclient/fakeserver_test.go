package nodeclient_test

import (
	"bytes"
	"net"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/fakenode"
)

// A fakeServer implements the native protocol on top of a map. Its hooks allow a test to inject
// faults at any point.
type fakeServer struct {
	fakenode.Server
	t        testing.TB
	listener net.Listener
	// intercept, if set, is called before each request is executed, and may append replies to
	// s.Out. If it returns true, the request is considered handled and is not executed.
	intercept atomic.Pointer[func(s *fakeSession, r *wire.Request) bool]

	mu      sync.Mutex
	entries map[string]fakeEntry // guarded by mu
	version uint64               // guarded by mu
}

type fakeEntry struct {
	value    []byte
	version  uint64
	expireAt uint64
}

type fakeSession = fakenode.Conn

// fakeLimits are the limits that every fake enforces.
var fakeLimits = wire.DefaultLimits()

// newFakeServer returns a server that listens on a free TCP port until the test ends.
func newFakeServer(t testing.TB) *fakeServer {
	s := newPipeServer(t)
	s.listen("127.0.0.1:0")
	t.Cleanup(s.Stop)
	return s
}

// newPipeServer returns a server that does not listen on a socket and is reached through DialPipe.
// This allows it to run inside a synctest bubble, with a simulated clock.
func newPipeServer(t testing.TB) *fakeServer {
	s := &fakeServer{t: t, entries: map[string]fakeEntry{}}
	s.Handle = func(fs *fakeSession, r *wire.Request) {
		if f := s.intercept.Load(); f == nil || !(*f)(fs, r) {
			fs.Out = s.execute(fs.Out, r)
		}
	}
	return s
}

func (s *fakeServer) listen(address string) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		s.t.Fatal(err)
	}
	s.listener = l
	s.Serve(l)
}

func (s *fakeServer) address() string {
	if s.listener == nil {
		return "fake:1"
	}
	return s.listener.Addr().String()
}

// restart listens again on the same address, with the same data.
func (s *fakeServer) restart() { s.listen(s.address()) }

func (s *fakeServer) setIntercept(f func(s *fakeSession, r *wire.Request) bool) {
	s.intercept.Store(&f)
}
func (s *fakeServer) clearIntercept() { s.intercept.Store(nil) }

// execute executes one request and appends its reply to out.
func (s *fakeServer) execute(out []byte, r *wire.Request) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	start := len(out)
	reply := wire.Response{ID: r.ID}
	// Receipts and timings contain arbitrary fixed values, which the tests expect.
	if r.Flags&wire.FlagReceipt != 0 {
		reply.Flags |= wire.ReplyReceipt
		reply.Term = 7
		reply.Consistency = wire.Linearizable
		reply.Acks = wire.AcksQuorum
		reply.Durability = wire.DurabilityAlways
	}
	if r.Flags&wire.FlagTiming != 0 {
		reply.Flags |= wire.ReplyTiming
		reply.QueueNs = 1
		reply.ApplyNs = 2
		reply.SyncNs = 3
	}
	body, err := s.dispatch(r, &reply, &fakeLimits)
	if err != nil {
		reply.Status = wire.StatusOf(err)
		body = []byte(err.Error())
	}
	if reply.Version != 0 {
		reply.Flags |= wire.ReplyVersion
	}
	out = reply.AppendHeader(out)
	out = append(out, body...)
	wire.FinishFrame(out, start)
	return out
}

func (s *fakeServer) dispatch(r *wire.Request, reply *wire.Response, lim *wire.Limits) (body []byte, err error) {
	switch r.Op {
	case wire.OpPing:
		return r.Body, nil
	case wire.OpCount:
		return wire.AppendInt(nil, int64(len(s.entries))), nil
	case wire.OpStats:
		return []byte(`{"keys":` + strconv.Itoa(len(s.entries)) + `}`), nil
	case wire.OpTopology:
		t := wire.Topology{Epoch: 1, ClusterID: "c", Nodes: []wire.TopologyNode{{ID: "n", Address: s.address()}},
			Partitions: []wire.TopologyPartition{{Leader: 0, Replicas: []uint16{0}}, {Leader: wire.NoLeader}}}
		return t.Append(nil), nil
	case wire.OpSnapshot:
		return nil, nil
	case wire.OpFlush:
		clear(s.entries)
		return nil, nil
	case wire.OpScan:
		return s.scan(r, lim)
	case wire.OpGetBatch:
		return s.getBatch(r.Body, lim)
	case wire.OpWriteBatch:
		return s.writeBatch(r.Body, lim)
	case wire.OpGet:
		return s.get(r, reply)
	}
	reply.Status, reply.Version, body, err = s.write(r.Op, r.OpFlags, r.Body, lim)
	return body, err
}

func nowMs() uint64 { return uint64(time.Now().UnixMilli()) }

// find returns the entry for key if it exists and has not expired.
func (s *fakeServer) find(key []byte) (fakeEntry, bool) {
	e, ok := s.entries[string(key)]
	if ok && e.expireAt != 0 && e.expireAt <= nowMs() {
		delete(s.entries, string(key))
		return fakeEntry{}, false
	}
	return e, ok
}

func (s *fakeServer) get(r *wire.Request, reply *wire.Response) ([]byte, error) {
	e, ok := s.find(r.Body)
	if !ok {
		reply.Status = wire.NotFound
		return nil, nil
	}
	reply.Version = e.version
	if r.OpFlags&wire.GetMeta == 0 {
		return e.value, nil
	}
	meta := wire.EntryMeta{RemainingMs: -1, ExpireAt: e.expireAt, ValueLen: uint64(len(e.value))}
	if e.expireAt != 0 {
		meta.RemainingMs = int64(e.expireAt - nowMs())
	}
	body := meta.Append(nil)
	if r.OpFlags&wire.GetNoValue == 0 {
		body = append(body, e.value...)
	}
	return body, nil
}

func (s *fakeServer) getBatch(b []byte, lim *wire.Limits) ([]byte, error) {
	var keys wire.Keys
	if err := keys.Decode(b, lim); err != nil {
		return nil, err
	}
	body := wire.BeginBatch(nil)
	for {
		key, ok, err := keys.Next(lim)
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		if e, ok := s.find(key); ok {
			body = wire.AppendItem(body, wire.OK, e.version, e.value)
		} else {
			body = wire.AppendItem(body, wire.NotFound, 0, nil)
		}
	}
	wire.FinishBatch(body, 0, keys.Len())
	return body, nil
}

func (s *fakeServer) writeBatch(b []byte, lim *wire.Limits) ([]byte, error) {
	var items wire.WriteItems
	if err := items.Decode(b, lim); err != nil {
		return nil, err
	}
	body := wire.BeginBatch(nil)
	var item wire.WriteItem
	for {
		ok, err := items.Next(&item)
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		status, version, result, err := s.write(item.Op, item.OpFlags, item.Body, lim)
		if err != nil {
			status = wire.StatusOf(err)
			result = nil
		}
		body = wire.AppendItem(body, status, version, result)
	}
	wire.FinishBatch(body, 0, items.Len())
	return body, nil
}

// write executes a single-key write and returns the status, version and body of its reply.
func (s *fakeServer) write(op wire.Op, flags uint8, body []byte, lim *wire.Limits) (wire.Status, uint64, []byte, error) {
	switch op {
	case wire.OpPut:
		return s.put(flags, body, lim)
	case wire.OpDelete:
		var d wire.DeleteBody
		if err := d.Decode(flags, body, lim); err != nil {
			return 0, 0, nil, err
		}
		e, ok := s.find(d.Key)
		var old []byte
		if flags&wire.WriteReturnOld != 0 {
			old = wire.AppendOld(nil, ok, e.value)
		}
		if flags&wire.WriteIfVersion != 0 && e.version != d.IfVersion {
			return wire.VersionMismatch, e.version, old, nil
		}
		if !ok {
			return wire.NotFound, 0, old, nil
		}
		delete(s.entries, string(d.Key))
		return wire.OK, s.nextVersion(), old, nil
	case wire.OpIncrement:
		return s.increment(flags, body, lim)
	case wire.OpExpire, wire.OpPersist:
		return s.changeExpiry(op, flags, body, lim)
	}
	return 0, 0, nil, wire.ErrUnknownOp
}

func (s *fakeServer) nextVersion() uint64 { s.version++; return s.version }

func (s *fakeServer) put(flags uint8, body []byte, lim *wire.Limits) (wire.Status, uint64, []byte, error) {
	var p wire.PutBody
	if err := p.Decode(flags, body, lim); err != nil {
		return 0, 0, nil, err
	}
	e, ok := s.find(p.Key)
	var old []byte
	if flags&wire.WriteReturnOld != 0 {
		old = wire.AppendOld(nil, ok, e.value)
	}
	switch {
	case flags&wire.WriteIfAbsent != 0 && ok:
		return wire.AlreadyExists, e.version, old, nil
	case flags&wire.WriteIfPresent != 0 && !ok:
		return wire.NotFound, 0, old, nil
	case flags&wire.WriteIfVersion != 0 && e.version != p.IfVersion:
		return wire.VersionMismatch, e.version, old, nil
	}
	if flags&wire.WriteKeepTTL == 0 {
		e.expireAt = expiryOf(flags, p.Expiry)
	}
	e.value = bytes.Clone(p.Value)
	e.version = s.nextVersion()
	s.entries[string(p.Key)] = e
	return wire.OK, e.version, old, nil
}

func expiryOf(flags uint8, expiry uint64) uint64 {
	switch {
	case flags&wire.WriteTTL != 0:
		return nowMs() + expiry
	case flags&wire.WriteExpireAt != 0:
		return expiry
	}
	return 0
}

func (s *fakeServer) increment(flags uint8, body []byte, lim *wire.Limits) (wire.Status, uint64, []byte, error) {
	var i wire.IncrementBody
	if err := i.Decode(flags, body, lim); err != nil {
		return 0, 0, nil, err
	}
	e, ok := s.find(i.Key)
	sum := i.Delta
	if ok {
		n, err := strconv.ParseInt(string(e.value), 10, 64)
		if err != nil {
			return wire.NotInteger, e.version, nil, nil
		}
		sum += n
		// The sum has overflowed if it moved in the opposite direction from the delta.
		if (sum > n) != (i.Delta > 0) && i.Delta != 0 {
			return wire.Overflow, e.version, nil, nil
		}
	} else {
		e.expireAt = expiryOf(flags, i.Expiry)
	}
	e.value = strconv.AppendInt(nil, sum, 10)
	e.version = s.nextVersion()
	s.entries[string(i.Key)] = e
	return wire.OK, e.version, wire.AppendInt(nil, sum), nil
}

func (s *fakeServer) changeExpiry(op wire.Op, flags uint8, body []byte, lim *wire.Limits) (wire.Status, uint64, []byte, error) {
	x := wire.ExpireBody{Key: body}
	if op == wire.OpExpire {
		if err := x.Decode(flags, body, lim); err != nil {
			return 0, 0, nil, err
		}
	}
	e, ok := s.find(x.Key)
	if !ok {
		return wire.NotFound, 0, nil, nil
	}
	at := expiryOf(flags, x.Expiry)
	rank := func(t uint64) uint64 { return t - 1 } // 0 (no expiry) wraps around to the latest time
	switch {
	case op == wire.OpPersist && e.expireAt == 0,
		op == wire.OpExpire && flags&wire.ExpireIfNone != 0 && e.expireAt != 0,
		op == wire.OpExpire && flags&wire.ExpireIfSome != 0 && e.expireAt == 0,
		op == wire.OpExpire && flags&wire.ExpireIfLater != 0 && rank(at) <= rank(e.expireAt),
		op == wire.OpExpire && flags&wire.ExpireIfEarlier != 0 && rank(at) >= rank(e.expireAt):
		return wire.ConditionFailed, e.version, nil, nil
	}
	e.expireAt = at
	e.version = s.nextVersion()
	s.entries[string(x.Key)] = e
	return wire.OK, e.version, nil, nil
}

func (s *fakeServer) scan(r *wire.Request, lim *wire.Limits) ([]byte, error) {
	var b wire.ScanBody
	if err := b.Decode(r.Body, lim); err != nil {
		return nil, err
	}
	var keys []string
	for key := range s.entries {
		if strings.HasPrefix(key, string(b.Prefix)) {
			keys = append(keys, key)
		}
	}
	sort.Strings(keys)
	body := wire.BeginScanPage(nil)
	from := min(b.Cursor, uint64(len(keys)))
	to := min(from+uint64(b.Limit), uint64(len(keys)))
	for _, key := range keys[from:to] {
		e := s.entries[key]
		if r.OpFlags&wire.ScanKeysOnly != 0 {
			body = wire.AppendSized(body, []byte(key))
		} else {
			body = wire.AppendScanEntry(body, []byte(key), e.value, e.version, e.expireAt)
		}
	}
	next := to
	if to == uint64(len(keys)) {
		next = 0
	}
	wire.FinishScanPage(body, 0, next, int(to-from))
	return body, nil
}
