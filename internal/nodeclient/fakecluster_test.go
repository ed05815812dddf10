package nodeclient_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A fakeCluster simulates a cluster with several fakeServers that share one data store. Only a
// partition's leader serves requests for it, and the other nodes reply with NOT_LEADER.
//
// Like a real cluster, it uses sessions to deduplicate writes. It also fails the test if the client
// violates the session protocol.
type fakeCluster struct {
	t     testing.TB
	store *fakeServer // holds the data; accepts no connections
	nodes []*fakeServer
	late  sync.Map // the sessions that have hung, whose requests the client may have abandoned

	mu       sync.Mutex
	epoch    uint64                   // guarded by mu, as are all of the following fields
	leaders  []int                    // leader of each partition, or -1
	terms    []uint64                 // term of each partition
	members  []int                    // nodes in the topology
	replicas [][]int                  // replicas of each partition
	zones    []string                 // zone of each node
	sick     []int                    // nodes that the topology reports as sick
	hints    bool                     // NOT_LEADER replies name the leader
	pushing  bool                     // topology changes are pushed to clients
	noTerms  bool                     // topologies omit the terms
	applied  []uint64                 // log index of each partition
	outcomes map[fakeWrite]fakeResult // stored replies to writes in sessions
	acked    map[wire.SessionID]uint64
	writes   map[fakeWrite][]byte // request sent with each sequence number
	hung     map[int]chan struct{}
	down     map[int]bool
	rejected int      // number of NOT_LEADER replies
	log      []string // executed requests, formatted as "node op key"
	slots    *ring.Table
	before   func(node int, fs *fakeSession, r *wire.Request) bool // see fakeServer.intercept
	after    func(node int, fs *fakeSession, r *wire.Request)      // runs just before the reply is sent
}

// A fakeWrite identifies a write for deduplication.
type fakeWrite struct {
	session   wire.SessionID
	sequence  uint64
	partition int
}

type fakeResult struct{ reply []byte }

// newFakeCluster returns a cluster in which every partition is replicated on all nodes and the
// leaders are assigned round-robin. The nodes are reached through in-memory pipes, at the addresses
// node-0:1, node-1:1 and so on.
func newFakeCluster(t testing.TB, nodes, partitions int) *fakeCluster {
	fc := &fakeCluster{t: t, store: newPipeServer(t), epoch: 1, slots: ring.Even(partitions), hints: true, pushing: true,
		outcomes: map[fakeWrite]fakeResult{}, acked: map[wire.SessionID]uint64{}, writes: map[fakeWrite][]byte{},
		hung: map[int]chan struct{}{}, down: map[int]bool{}, zones: make([]string, nodes)}
	for i := range nodes {
		s := newPipeServer(t)
		s.Hello = func(h wire.ClientHello) wire.ServerHello {
			return wire.ServerHello{Version: h.Negotiate(), Limits: wire.DefaultLimits(), ClusterID: "c", NodeID: fmt.Sprint("id-", i),
				Features: h.Features & (wire.FeaturePush | wire.FeatureSessions), TimeMs: uint64(time.Now().UnixMilli())}
		}
		s.setIntercept(func(fs *fakeSession, r *wire.Request) bool { return fc.handle(i, fs, r) })
		fc.nodes = append(fc.nodes, s)
		fc.members = append(fc.members, i)
	}
	for p := range partitions {
		fc.leaders = append(fc.leaders, p%nodes)
		fc.terms = append(fc.terms, 1)
		fc.replicas = append(fc.replicas, slices.Clone(fc.members))
	}
	fc.applied = make([]uint64, partitions)
	return fc
}

func fakeAddress(node int) string { return fmt.Sprintf("node-%d:1", node) }

// dial connects to a node of the fake cluster. It is used as Options.Dial.
func (fc *fakeCluster) dial(ctx context.Context, network, address string) (net.Conn, error) {
	for i, s := range fc.nodes {
		if address == fakeAddress(i) {
			fc.mu.Lock()
			down := fc.down[i]
			fc.mu.Unlock()
			if down {
				return nil, errors.New("connection refused")
			}
			return s.DialPipe(ctx, network, address)
		}
	}
	return nil, fmt.Errorf("no route to %s", address)
}

// stop releases any hung nodes and shuts down all nodes.
func (fc *fakeCluster) stop() {
	fc.mu.Lock()
	for i := range fc.hung {
		close(fc.hung[i])
		delete(fc.hung, i)
	}
	fc.mu.Unlock()
	for _, s := range fc.nodes {
		s.Stop()
	}
}

// clusterBubble runs f in a new synctest bubble, with a fake cluster and a client that is connected
// to it.
func clusterBubble(t *testing.T, nodes, partitions int, f func(t *testing.T, fc *fakeCluster, c *Client), change ...func(*Options)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		fc := newFakeCluster(t, nodes, partitions)
		c := fc.open(t, change...)
		synctest.Wait()
		f(t, fc, c)
		must(t, c.Close())
		fc.stop()
	})
}

// open returns a client that uses the first node as its seed.
func (fc *fakeCluster) open(t testing.TB, change ...func(*Options)) *Client {
	t.Helper()
	opts := Options{Addresses: []string{fakeAddress(0)}, Dial: fc.dial}
	for _, f := range change {
		f(&opts)
	}
	c, err := Open(context.Background(), opts)
	must(t, err)
	return c
}

// topology returns the topology that every node reports. fc.mu must be held.
func (fc *fakeCluster) topology() *wire.Topology {
	t := &wire.Topology{Epoch: fc.epoch, ClusterID: "c", Firsts: fc.slots.Firsts()}
	index := map[int]uint16{}
	for at, i := range fc.members {
		index[i] = uint16(at)
		t.Nodes = append(t.Nodes, wire.TopologyNode{
			ID: fmt.Sprint("id-", i), Address: fakeAddress(i), Zone: fc.zones[i], Sick: slices.Contains(fc.sick, i),
		})
	}
	for p, leader := range fc.leaders {
		part := wire.TopologyPartition{Leader: wire.NoLeader, Term: fc.terms[p]}
		if fc.noTerms {
			part.Term = 0
		}
		if at, ok := index[leader]; ok {
			part.Leader = at
		}
		for _, r := range fc.replicas[p] {
			if at, ok := index[r]; ok {
				part.Replicas = append(part.Replicas, at)
			}
		}
		t.Partitions = append(t.Partitions, part)
	}
	return t
}

// lead makes node the leader of the given partitions in a new term, and pushes the new topology if
// pushing is enabled. A node of -1 leaves the partitions without a leader.
func (fc *fakeCluster) lead(node int, partitions ...int) {
	fc.mu.Lock()
	for _, p := range partitions {
		fc.leaders[p] = node
		fc.terms[p]++
	}
	pushing := fc.pushing
	fc.mu.Unlock()
	if pushing {
		fc.push()
	}
}

// failOver transfers all partitions that node leads to the first other member that is healthy.
func (fc *fakeCluster) failOver(node int) {
	fc.mu.Lock()
	to := -1
	for _, i := range fc.members {
		if i != node && !fc.down[i] && fc.hung[i] == nil {
			to = i
			break
		}
	}
	var moved []int
	for p, leader := range fc.leaders {
		if leader == node {
			moved = append(moved, p)
		}
	}
	fc.mu.Unlock()
	fc.lead(to, moved...)
}

// push sends the topology to the clients of every node that is neither down nor hung.
func (fc *fakeCluster) push() {
	fc.mu.Lock()
	defer fc.mu.Unlock()
	frame := wire.AppendTopologyPush(nil, fc.topology())
	for i, s := range fc.nodes {
		if fc.hung[i] == nil && !fc.down[i] {
			s.Push(frame)
		}
	}
}

// kill closes a node's connections and rejects new ones until revive is called.
func (fc *fakeCluster) kill(node int) {
	fc.mu.Lock()
	fc.down[node] = true
	fc.mu.Unlock()
	fc.nodes[node].DropConnections()
}

func (fc *fakeCluster) revive(node int) {
	fc.mu.Lock()
	defer fc.mu.Unlock()
	delete(fc.down, node)
}

// hang makes a node accept requests without processing them until unhang is called.
func (fc *fakeCluster) hang(node int) {
	fc.mu.Lock()
	defer fc.mu.Unlock()
	fc.hung[node] = make(chan struct{})
}

func (fc *fakeCluster) unhang(node int) {
	fc.mu.Lock()
	defer fc.mu.Unlock()
	if fc.hung[node] != nil {
		close(fc.hung[node])
		delete(fc.hung, node)
	}
}

// setHooks installs hooks that run before and after each request is executed, so that a test can
// inject faults. Either hook may be nil. If before returns true, the request is not executed.
func (fc *fakeCluster) setHooks(
	before func(int, *fakeSession, *wire.Request) bool, after func(int, *fakeSession, *wire.Request),
) {
	fc.mu.Lock()
	defer fc.mu.Unlock()
	fc.before = before
	fc.after = after
}

// partitionOf returns the partition of a request, or -1 if it has none.
func (fc *fakeCluster) partitionOf(r *wire.Request) int {
	key := []byte(nil)
	switch r.Op {
	case wire.OpScan:
		// The body starts with the cursor, whose top 16 bits are the partition.
		return int(binary.LittleEndian.Uint64(r.Body) >> 48)
	case wire.OpCommand:
		_, args := decodeCommand(fc.t.(*testing.T), r.Body)
		key = []byte(args[1])
		if args[0] == "EVAL" { // the fake script accesses its last argument, even if undeclared
			key = []byte(args[len(args)-1])
		}
	case wire.OpGetBatch, wire.OpWriteBatch:
		return -1
	case wire.OpGet, wire.OpPut, wire.OpDelete, wire.OpIncrement, wire.OpExpire, wire.OpPersist:
		key = wire.KeyOf(r.Op, r.OpFlags, r.Body)
	default:
		return -1
	}
	return fc.slots.Of(key)
}

// handle serves a request on the given node. It is installed as the intercept hook of the node's
// fakeServer.
func (fc *fakeCluster) handle(node int, fs *fakeSession, r *wire.Request) bool {
	if _, late := fc.late.Load(fs); !late && !fs.Closed() {
		fc.check(r)
	}
	fc.mu.Lock()
	hung := fc.hung[node]
	before := fc.before
	after := fc.after
	fc.mu.Unlock()
	if hung != nil {
		<-hung
		fc.late.Store(fs, true)
	}
	if before != nil && before(node, fs, r) {
		return true
	}
	fc.execute(node, fs, r)
	if after != nil {
		after(node, fs, r)
	}
	return true
}

// check fails the test if the client uses one sequence number for two different writes, or sends a
// write whose outcome it has already acknowledged. The caller skips the check on connections that
// have hung or been closed, where a request can legitimately arrive that late.
func (fc *fakeCluster) check(r *wire.Request) {
	if r.Flags&wire.FlagSession == 0 {
		return
	}
	fc.mu.Lock()
	defer fc.mu.Unlock()
	if r.Op == wire.OpPing { // it only acknowledges
		fc.acked[r.Session] = max(fc.acked[r.Session], r.Acknowledged)
		return
	}
	if r.Sequence <= fc.acked[r.Session] {
		fc.t.Errorf("got a write with sequence number %d, want one above the acknowledged %d",
			r.Sequence, fc.acked[r.Session])
	}
	if r.Acknowledged >= r.Sequence {
		fc.t.Errorf("write %d acknowledges sequence number %d, want only earlier writes acknowledged",
			r.Sequence, r.Acknowledged)
	}
	fc.acked[r.Session] = max(fc.acked[r.Session], r.Acknowledged)
	w := fakeWrite{session: r.Session, sequence: r.Sequence}
	flags := r.OpFlags
	if r.Op == wire.OpCommand {
		// This flag is the only part of a write that may differ between attempts.
		flags &^= wire.CommandRetry
	}
	content := append([]byte{byte(r.Op), flags}, r.Body...)
	if old, ok := fc.writes[w]; ok && !bytes.Equal(old, content) {
		fc.t.Errorf("sequence number %d was used for request %x and again for the different request %x",
			r.Sequence, old, content)
	}
	fc.writes[w] = content
}

// execute runs a request on the given node, or rejects it if the node does not serve its partition.
func (fc *fakeCluster) execute(node int, fs *fakeSession, r *wire.Request) {
	fc.mu.Lock()
	defer fc.mu.Unlock()
	switch r.Op {
	case wire.OpTopology:
		fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, fc.topology().Append(nil))
		return
	case wire.OpGetBatch, wire.OpWriteBatch:
		fc.executeBatch(node, fs, r)
		return
	case wire.OpScan:
		fc.executeScan(node, fs, r)
		return
	case wire.OpCount, wire.OpFlush:
		fc.executeAll(node, fs, r)
		return
	}
	p := fc.partitionOf(r)
	if p >= 0 && !fc.serves(node, p, r) {
		fc.reject(fs, r, p)
		return
	}
	if r.Flags&wire.FlagSession != 0 && r.Writes() {
		fs.Out = fc.executeOnce(fakeWrite{r.Session, r.Sequence, p}, r,
			func() []byte { return fc.executeSingle(node, r, p) }, fs.Out)
		return
	}
	fs.Out = append(fs.Out, fc.executeSingle(node, r, p)...)
}

// serves reports whether node may serve r for partition p. fc.mu must be held.
func (fc *fakeCluster) serves(node, p int, r *wire.Request) bool {
	relaxed := r.Flags&wire.FlagConsistency != 0 && r.Consistency >= wire.SessionReads && !r.Writes()
	return fc.leaders[p] == node || (relaxed && slices.Contains(fc.replicas[p], node))
}

// reject replies with NOT_LEADER for partition p. fc.mu must be held.
func (fc *fakeCluster) reject(fs *fakeSession, r *wire.Request, p int) {
	fc.rejected++
	leader := ""
	if fc.hints && fc.leaders[p] >= 0 {
		leader = fakeAddress(fc.leaders[p])
	}
	fs.Out = fc.appendNotLeader(fs.Out, r, leader)
}

// appendNotLeader appends a reply that redirects r to the address leader, which may be empty.
func (fc *fakeCluster) appendNotLeader(out []byte, r *wire.Request, leader string) []byte {
	reply := wire.Response{ID: r.ID, Status: wire.NotLeader, Flags: wire.ReplyEpoch, Epoch: fc.epoch,
		Leader: []byte(leader), Body: []byte("not here")}
	if leader != "" {
		reply.Flags |= wire.ReplyLeader
	}
	return reply.Append(out)
}

// executeOnce executes a write in a session and appends its reply to out. If the write has been
// executed before, it appends the stored reply instead. Sessions expire 10 minutes after the time
// encoded in their ID. fc.mu must be held.
func (fc *fakeCluster) executeOnce(w fakeWrite, r *wire.Request, execute func() []byte, out []byte) []byte {
	if created := binary.BigEndian.Uint64(r.Session[:]); created+600_000 <= uint64(time.Now().UnixMilli()) {
		return wire.AppendErrorReply(out, r.ID, wire.SessionExpired, 0, "too old")
	}
	result, ok := fc.outcomes[w]
	if !ok {
		result = fakeResult{execute()}
		fc.outcomes[w] = result
	}
	start := len(out)
	out = append(out, result.reply...)
	// A stored reply carries the ID of the first attempt. Replace it with this request's ID, at
	// byte 8 of the frame.
	binary.LittleEndian.PutUint32(out[start+8:], r.ID)
	return out
}

// executeSingle executes a single-key request and returns the encoded reply. fc.mu must be held.
func (fc *fakeCluster) executeSingle(node int, r *wire.Request, p int) []byte {
	if p >= 0 {
		fc.log = append(fc.log, fmt.Sprintf("%d %s %s", node, r.Op, wire.KeyOf(r.Op, r.OpFlags, r.Body)))
	}
	if r.Op == wire.OpCommand {
		return wire.AppendReply(nil, r.ID, wire.OK, 0, []byte("+OK\r\n"))
	}
	out := fc.store.execute(nil, r)
	if p < 0 {
		return out
	}
	frame, _, _ := wire.ParseFrame(out, wire.DefaultLimits().MaxFrame)
	var reply wire.Response
	must(fc.t, reply.Decode(frame))
	fc.applied[p] = max(fc.applied[p], reply.Version)
	if r.Flags&wire.FlagReceipt != 0 || (r.Consistency == wire.SessionReads && r.Flags&wire.FlagConsistency != 0) {
		reply.Flags |= wire.ReplyIndex
		reply.Index = fc.applied[p]
	}
	reply.Body = bytes.Clone(reply.Body)
	return reply.Append(nil)
}

// executeBatch executes the items of a batch whose partitions the node serves, and rejects the
// others. fc.mu must be held.
func (fc *fakeCluster) executeBatch(node int, fs *fakeSession, r *wire.Request) {
	body := wire.BeginBatch(nil)
	n := 0
	add := func(op wire.Op, flags uint8, item []byte) {
		n++
		itemReq := wire.Request{Op: op, OpFlags: flags, Flags: r.Flags &^ wire.FlagReceipt,
			Consistency: r.Consistency, Body: item}
		p := fc.partitionOf(&itemReq)
		if !fc.serves(node, p, &itemReq) {
			fc.rejected++
			body = wire.AppendItem(body, wire.NotLeader, 0, nil)
			return
		}
		frame, _, _ := wire.ParseFrame(fc.executeSingle(node, &itemReq, p), 1<<30)
		var reply wire.Response
		must(fc.t, reply.Decode(frame))
		if reply.Status >= wire.InvalidArgument {
			reply.Body = nil
		}
		body = wire.AppendItem(body, reply.Status, reply.Version, reply.Body)
	}
	if r.Op == wire.OpGetBatch {
		var keys wire.Keys
		must(fc.t, keys.Decode(r.Body, &fakeLimits))
		for key, ok, _ := keys.Next(&fakeLimits); ok; key, ok, _ = keys.Next(&fakeLimits) {
			add(wire.OpGet, 0, key)
		}
		wire.FinishBatch(body, 0, n)
		fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, body)
		return
	}
	var items wire.WriteItems
	must(fc.t, items.Decode(r.Body, &fakeLimits))
	partitions := map[int]bool{}
	execute := func() []byte {
		var item wire.WriteItem
		for ok, _ := items.Next(&item); ok; ok, _ = items.Next(&item) {
			add(item.Op, item.OpFlags, item.Body)
		}
		wire.FinishBatch(body, 0, n)
		return wire.AppendReply(nil, r.ID, wire.OK, 0, body)
	}
	// Iterate over a copy to find the batch's partitions, leaving items unread for execute.
	iter := items
	var item wire.WriteItem
	partition := -1
	for ok, _ := iter.Next(&item); ok; ok, _ = iter.Next(&item) {
		p := fc.slots.Of(wire.KeyOf(item.Op, item.OpFlags, item.Body))
		partitions[p] = true
		partition = p
	}
	if r.Flags&wire.FlagSession == 0 {
		fs.Out = append(fs.Out, execute()...)
		return
	}
	if len(partitions) > 1 { // the client believes that the node is standalone
		fs.Out = fc.executeOnce(fakeWrite{r.Session, r.Sequence, -1}, r, execute, fs.Out)
		return
	}
	if fc.leaders[partition] != node {
		fs.Out = append(fs.Out, execute()...) // every item is rejected
		return
	}
	fs.Out = fc.executeOnce(fakeWrite{r.Session, r.Sequence, partition}, r, execute, fs.Out)
}

// executeScan returns one page of the partition named in the cursor. The cursor's low 32 bits are
// an offset, and the next 16 bits identify the node that issued it, so that a cursor sent to the
// wrong node can be detected. fc.mu must be held.
func (fc *fakeCluster) executeScan(node int, fs *fakeSession, r *wire.Request) {
	var b wire.ScanBody
	must(fc.t, b.Decode(r.Body, &fakeLimits))
	p := int(b.Cursor >> 48)
	inner := b.Cursor & (1<<48 - 1)
	if p >= len(fc.leaders) || !fc.serves(node, p, r) {
		fc.reject(fs, r, min(p, len(fc.leaders)-1))
		return
	}
	if inner != 0 && int(inner>>32) != node+1 {
		fc.t.Errorf("node %d received a cursor that was issued by node %d", node, int(inner>>32)-1)
	}
	fc.store.mu.Lock()
	defer fc.store.mu.Unlock()
	var keys []string
	for key := range fc.store.entries {
		if fc.slots.Of([]byte(key)) == p && bytes.HasPrefix([]byte(key), b.Prefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	from := min(int(inner&0xFFFFFFFF), len(keys))
	to := min(from+int(b.Limit), len(keys))
	body := wire.BeginScanPage(nil)
	for _, key := range keys[from:to] {
		if r.OpFlags&wire.ScanKeysOnly != 0 {
			body = wire.AppendSized(body, []byte(key))
		} else {
			e := fc.store.entries[key]
			body = wire.AppendScanEntry(body, []byte(key), e.value, e.version, e.expireAt)
		}
	}
	next := uint64(p)<<48 | uint64(node+1)<<32 | uint64(to)
	if to == len(keys) {
		next = uint64(p+1) << 48
		if p+1 == len(fc.leaders) {
			next = 0
		}
	}
	wire.FinishScanPage(body, 0, next, to-from)
	fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, body)
}

// executeAll handles COUNT, for which it counts the keys in the partitions that the node leads, and
// FLUSH, for which it deletes all keys. fc.mu must be held.
func (fc *fakeCluster) executeAll(node int, fs *fakeSession, r *wire.Request) {
	fc.store.mu.Lock()
	defer fc.store.mu.Unlock()
	n := 0
	for key := range fc.store.entries {
		if fc.leaders[fc.slots.Of([]byte(key))] == node {
			n++
		}
		if r.Op == wire.OpFlush {
			delete(fc.store.entries, key)
		}
	}
	var body []byte
	if r.Op == wire.OpCount {
		body = wire.AppendInt(nil, int64(n))
	}
	fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, body)
}

// keysIn returns n keys that belong to partition p.
func (fc *fakeCluster) keysIn(p, n int) (keys []string) {
	for i := 0; len(keys) < n; i++ {
		if key := fmt.Sprint("key-", i); fc.slots.Of([]byte(key)) == p {
			keys = append(keys, key)
		}
	}
	return keys
}

func (fc *fakeCluster) keyIn(p int) string { return fc.keysIn(p, 1)[0] }

// rejections returns the number of NOT_LEADER replies sent so far.
func (fc *fakeCluster) rejections() int {
	fc.mu.Lock()
	defer fc.mu.Unlock()
	return fc.rejected
}

// executed returns the log of executed requests and clears it.
func (fc *fakeCluster) executed() []string {
	fc.mu.Lock()
	defer fc.mu.Unlock()
	log := fc.log
	fc.log = nil
	return log
}

// dialer wraps dial so that each address is first translated by the address function.
func dialer(address func(string) string, dial func(context.Context, string, string) (net.Conn, error)) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, a string) (net.Conn, error) { return dial(ctx, network, address(a)) }
}

// split moves the upper half of partition p's slots to a new partition with the given leader, and
// returns the new partition's number. The new partition's log continues from the index at which the
// split occurred.
func (fc *fakeCluster) split(p, leader int) (newPart int) {
	fc.mu.Lock()
	firsts := make([]uint16, fc.slots.Len())
	for i := range firsts {
		firsts[i], _ = fc.slots.Range(i)
	}
	first, last := fc.slots.Range(p)
	slots, err := ring.FromFirsts(len(firsts)+1, append(firsts, (first+last)/2))
	must(fc.t, err)
	fc.slots = slots
	newPart = len(fc.leaders)
	fc.epoch++
	fc.leaders = append(fc.leaders, -1)
	fc.terms = append(fc.terms, 0)
	fc.replicas = append(fc.replicas, fc.replicas[p])
	fc.applied = append(fc.applied, fc.applied[p])
	fc.mu.Unlock()
	fc.lead(leader, newPart)
	return newPart
}
