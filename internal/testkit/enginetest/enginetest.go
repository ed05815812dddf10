// Package enginetest helps test the engine's subpackages without a server. It opens a real node on
// an in-memory disk, and provides a fake client connection:
//
//	data := enginetest.Standalone(t)
//	enginetest.Write(t, data, "SET k v")
//	client := enginetest.NewClient(data)
//	reader := read.New(data).NewReader(client, client.Finish)
//	r, out := client.Request("GET k"), enginetest.NewReply()
//	if reader.Read(r, client.Route(r), out) {
//		out = client.Next()
//	}
//
// Tests that use this package should run inside a bubble (see package bubble).
package enginetest

import (
	"bytes"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/keysample"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Standalone opens a standalone node with four partitions and returns its dataset, the object
// through which the engine's subpackages access the node's keys and submit writes.
func Standalone(t testing.TB) *dataset.Dataset { return open(t, "") }

// Replicated opens a single-node cluster and returns its dataset. The node is the only voter in the
// Raft groups of its four partitions.
func Replicated(t testing.TB) *dataset.Dataset { return open(t, "127.0.0.1:0") }

// open opens a node on an in-memory disk and waits until it leads all of its partitions. If
// peerAddr is empty, the node is standalone.
func open(t testing.TB, peerAddr string) *dataset.Dataset {
	commands := types.Table()
	n, err := node.Open(node.Options{
		Commands: commands, Dir: "data", Partitions: 4, History: time.Hour, LogSegmentBytes: 4 << 20,
		MaxRecordBytes: 1 << 20,
		Machine:        node.Machine{FS: vfs.NewMem(), Network: bubble.Network(t)},
		Cluster:        &node.ClusterOptions{PeerAddr: peerAddr, Replicas: 1},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	if err := n.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	data := dataset.New(t.Context(), n, request.Environment{
		Host: host{}, Commands: commands, Live: config.NewLive(config.Default()), Clock: time.Now,
		Users: auth.NewUsers(commands, false), Scripts: script.New(script.Options{}),
		Buffers: budget.New(func() int64 { return 1 << 30 }), Limits: new(wire.DefaultLimits()),
		HotKeys: new(keysample.Sampler),
	})
	t.Cleanup(data.Background.Wait)
	for _, p := range data.Present() {
		suite.Eventually(t, "the node leads the partition", p.Leads)
	}
	return data
}

// host is a stub request.Host for a server that has no subscribers.
type host struct{ request.Host }

func (host) AwaitMessages(_ uint64, done func(error)) { done(nil) }

func (host) ReportsMisses() bool   { return false }
func (host) PublishesEvents() bool { return false }

func (host) TakeBuffers(account *budget.Account, n int) error {
	account.Add(n)
	return nil
}

// Write executes a single-key write command, such as "RPUSH list a b", by submitting it directly to
// the node.
func Write(t testing.TB, data *dataset.Dataset, line string) {
	args := bytes.Fields([]byte(line))
	// Encode the command as a log entry, and submit it to the partition of its key.
	spec, _ := data.Commands.Resolve(args)
	p := data.Partition(new(spec.KeysOf(args)).At(0))
	entry, err := spec.Encode(command.Begin(nil), args, data.Node.Now())
	if err == nil {
		err = data.Set.Writer.SubmitAndWait(data.Ctx, partition.Part{Partition: p, Entry: entry})
	}
	if err != nil {
		t.Errorf("the write %.40s failed: %v", line, err)
	}
}

// Lookup reads a key's string value and version directly from the partition's in-memory table,
// holding the lock stripe that guards the key. The version is 0 if the key does not exist.
func Lookup(data *dataset.Dataset, key string) (value string, version uint64) {
	var e store.Entry
	loc := data.Locate(data.Slots.Load(), []byte(key))
	loc.Stripe().Lock()
	defer loc.Stripe().Unlock()
	version = dataset.LiveVersion(loc, []byte(key), &e, data.Node.Now())
	return string(e.Value), version
}

// Client is a fake connection with full permissions. It implements only the methods of
// request.Client that the tests need.
type Client struct {
	request.Client
	// Account tracks the memory charged to the client.
	Account budget.Account
	// Delivered holds the deferred replies (those that the engine completes after the call that
	// started them has returned) that Next has not returned yet.
	Delivered chan *request.Reply
	// Finished counts the calls to Finish.
	Finished int

	data  *dataset.Dataset
	state request.ClientState
	lease budget.Lease
}

// NewClient returns a Client for the given dataset.
func NewClient(data *dataset.Dataset) *Client {
	c := &Client{data: data, Delivered: make(chan *request.Reply, 1024)}
	c.Account.Open(data.Buffers)
	c.lease = c.Account.Lease()
	return c
}

// Request builds a request from a command line whose arguments are separated by spaces. Several
// lines form a transaction.
func (c *Client) Request(lines ...string) *request.Request {
	r := new(request.Request)
	r.Now = c.data.Node.Now()
	if len(lines) > 1 {
		r.Form = request.Transaction
	}
	for _, line := range lines {
		args := bytes.Fields([]byte(line))
		spec, _ := c.data.Commands.Resolve(args) // an unknown command makes the test panic later
		r.Commands = append(r.Commands, request.Command{Spec: spec, Args: args})
	}
	return r
}

// Route computes a request's route in the same way as the engine. The route holds the table that
// maps hash slots to partitions and, in a cluster, the partition that owns the request's keys.
func (c *Client) Route(r *request.Request) *dataset.Route {
	route := &dataset.Route{Slots: c.data.Slots.Load(), Slot: request.NoSlot}
	if c.data.Clustered && len(r.Commands) > 0 {
		route.Partition = c.data.Partition(r.FirstKey())
	}
	return route
}

// NewReply returns an empty RESP2 reply, whose lease has a budget of its own.
func NewReply() *request.Reply {
	account := new(budget.Account)
	account.Open(budget.New(func() int64 { return 1 << 30 }))
	lease := new(account.Lease())
	return &request.Reply{W: new(resp.NewWriter(2, lease)), Lease: lease}
}

// Next waits for the next deferred reply and returns it once it is complete. A delivered reply may
// carry a Step, which is follow-up work that the connection's goroutine would normally run. Next
// runs it, and waits for another delivery if the step does not complete the reply.
func (c *Client) Next() *request.Reply {
	for {
		select {
		case out := <-c.Delivered:
			if out.Step == nil || out.Step.Resume(out, c.data.Node.Now()) {
				return out
			}
		case <-time.After(time.Minute):
			panic("no deferred reply was delivered within a minute")
		}
	}
}

// Finish counts a completed reply. It can be used as a dataset.Finished callback.
func (c *Client) Finish(*partition.Partition) { c.Finished++ }

// Defer implements request.Client.
func (c *Client) Defer() *request.Reply {
	lease := new(c.Account.Lease())
	c.lease.PassGrant(lease)
	out := &request.Reply{W: new(resp.NewWriter(2, lease)), Lease: lease}
	out.Owner = deliverFunc(func() { c.Delivered <- out })
	return out
}

// deliverFunc adapts a function to the interface through which the engine delivers a deferred
// reply.
type deliverFunc func()

func (deliver deliverFunc) Deliver() { deliver() }

// The remaining methods implement request.Client.

func (c *Client) State() *request.ClientState                          { return &c.state }
func (c *Client) Lease() *budget.Lease                                 { return &c.lease }
func (*Client) CountCalls(*command.Spec, uint64, uint64, []byte, bool) {}
func (*Client) CurrentUser() *auth.User                                { return auth.Everybody() }
