// Package enginetest tests the packages of the engine without a server. It opens a real node on a disk in memory,
// and stands in for a connection:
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
// Use it inside a bubble (package bubble).
package enginetest

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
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

// Standalone returns the data of a single node with four partitions.
func Standalone(t testing.TB) *dataset.Dataset { return open(t, "") }

// Replicated returns the data of a node that is the only voter of four Raft groups.
func Replicated(t testing.TB) *dataset.Dataset { return open(t, "127.0.0.1:0") }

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
	})
	t.Cleanup(data.Background.Wait)
	for _, p := range data.Present() {
		suite.Eventually(t, "the node leads", p.Leads)
	}
	return data
}

// host is a server without subscribers.
type host struct{ request.Host }

func (host) AwaitMessages(_ uint64, done func(error)) { done(nil) }

func (host) ReportsMisses() bool { return false }

func (host) TakeBuffers(account *budget.Account, n int) error {
	account.Add(n)
	return nil
}

// Write executes a write of one key, such as "RPUSH list a b", directly through the node.
func Write(t testing.TB, data *dataset.Dataset, line string) {
	args := bytes.Fields([]byte(line))
	entry, err := data.Commands.Lookup(args[0]).Encode(command.Begin(nil), args, data.Node.Now())
	if err == nil {
		err = data.Set.Writer.SubmitAndWait(data.Ctx, partition.Part{Partition: data.Partition(args[1]), Entry: entry})
	}
	if err != nil {
		t.Errorf("the write %.40s failed: %v", line, err)
	}
}

// Lookup returns the string at a key and its version, directly from the table. The version of an absent key is 0.
func Lookup(data *dataset.Dataset, key string) (value string, version uint64) {
	var e store.Entry
	at := data.Locate(data.Slots.Load(), []byte(key))
	at.Stripe().Lock()
	defer at.Stripe().Unlock()
	version = dataset.LiveVersion(at, []byte(key), &e, data.Node.Now())
	return string(e.Value), version
}

// Client is a connection with all rights. It implements the methods of request.Client that the tests need.
type Client struct {
	request.Client
	// Account has the memory that is charged to the client.
	Account budget.Account
	// Delivered has the deferred replies that wait for Next.
	Delivered chan *request.Reply
	// Finished counts the calls of Finish.
	Finished int

	data  *dataset.Dataset
	state request.ClientState
}

// NewClient returns a Client of a node.
func NewClient(data *dataset.Dataset) *Client {
	c := &Client{data: data, Delivered: make(chan *request.Reply, 1024)}
	c.Account.Open(data.Buffers)
	return c
}

// Request returns a RESP command, or a transaction if there are several lines. Spaces separate the arguments.
func (c *Client) Request(lines ...string) *request.Request {
	r := new(request.Request)
	r.Now = c.data.Node.Now()
	if len(lines) > 1 {
		r.Form = request.Transaction
	}
	for _, line := range lines {
		args := bytes.Fields([]byte(line))
		spec, _ := c.data.Commands.Resolve(args) // a test with an unknown command panics
		r.Commands = append(r.Commands, request.Command{Spec: spec, Args: args})
	}
	return r
}

// Route returns the route of a request as the engine computes it.
func (c *Client) Route(r *request.Request) *dataset.Route {
	at := &dataset.Route{Slots: c.data.Slots.Load(), Slot: request.NoSlot}
	if c.data.Clustered && len(r.Commands) > 0 {
		at.Partition = c.data.Partition(r.FirstKey())
	}
	return at
}

// NewReply returns an empty reply in RESP2.
func NewReply() *request.Reply { return &request.Reply{W: &resp.Writer{Proto: 2}} }

// Next waits for the next deferred reply, and completes it as the goroutine of a connection does.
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

// Finish is a dataset.Finished.
func (c *Client) Finish(*partition.Partition) { c.Finished++ }

// Defer implements request.Client.
func (c *Client) Defer() *request.Reply {
	out := NewReply()
	out.Owner = deliverer(func() { c.Delivered <- out })
	return out
}

type deliverer func()

func (deliver deliverer) Deliver() { deliver() }

// The other methods of request.Client.

func (c *Client) State() *request.ClientState                          { return &c.state }
func (c *Client) Take(n int) bool                                      { return c.Account.Take(n) }
func (c *Client) Give(n int)                                           { c.Account.Give(n) }
func (*Client) ChargeOutput(*int, int)                                 {}
func (*Client) ReplyMustWait(int) bool                                 { return false }
func (*Client) AwaitBuffers(context.Context, int) bool                 { return true }
func (*Client) CountCalls(*command.Spec, uint64, uint64, []byte, bool) {}
func (*Client) PresentUser() *auth.User                                { return auth.Everybody() }
