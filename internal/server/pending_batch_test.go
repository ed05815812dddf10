//go:build integration || long

package server

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// lockedPartition is a partition's leader, at which the test acts as the coordinator.
type lockedPartition struct {
	*harness
	node      *node.Node
	partition *partition.Partition
	tag       string // of its keys
	id        txn.ID
}

func newLockedPartition(t *testing.T) *lockedPartition {
	servers := realCluster(t, wal.EverySec)
	l := &lockedPartition{harness: &harness{t: t}, id: txn.ID{Epoch: 1}}
	for _, s := range servers {
		if n := engineOf(s).node.(*node.Node); n.PartitionSet().Reader.Leads(n.PartitionSet().Partitions()[1]) { // the real coordinator looks only at partition 0
			l.srv = s
			l.node = n
			l.partition = n.PartitionSet().Partitions()[1]
		}
	}
	for i := 0; l.tag == "" || l.node.PartitionSet().Partition([]byte(l.tag)) != l.partition; i++ {
		l.tag = fmt.Sprintf("{%d}", i)
	}
	return l
}

func (l *lockedPartition) participate(m txn.Message) {
	l.t.Helper()
	done := make(chan error, 1)
	err := l.node.PartitionSet().Writer.Participate(l.partition, m, nil, func(a txn.Answer, err error) {
		if err == nil && a.Verdict != txn.Yes {
			err = fmt.Errorf("the answer is %v", a.Verdict)
		}
		done <- err
	})
	if err == nil {
		err = <-done
	}
	if err != nil {
		l.t.Fatal(err)
	}
}

// prepare prepares a batch that finds the key "absent" absent, sets "a" to "new" and pushes "new" to "list".
func (l *lockedPartition) prepare() {
	body := command.NewCommit(command.MaxValueBytes, clusterversion.V1)
	body.Check([]byte(l.tag+"absent"), 0)
	ops := command.AppendPut(nil, []byte(l.tag+"a"), []byte("new"), command.PutOp{})
	ops = command.AppendCall(ops, [][]byte{[]byte("rpush"), []byte(l.tag + "list"), []byte("new")})
	body.Execute(l.node.Now(), ops, 2)
	l.id.Counter++
	l.participate(&txn.Prepare{ID: l.id, Participants: []int{1}, Body: body.Entry()})
}

// lineConn sends inline commands, in which # stands for the hash tag.
type lineConn struct {
	l    *lockedPartition
	conn net.Conn
	in   *bufio.Reader
}

func (l *lockedPartition) send(commands string) *lineConn {
	c := &lineConn{l: l, conn: l.open()}
	c.in = bufio.NewReader(c.conn)
	write(l.t, c.conn, strings.NewReplacer("#", l.tag, "; ", "\r\n").Replace(commands)+"\r\n")
	return c
}

// expect compares the lines of the replies, without those that have a length.
func (c *lineConn) expect(t *testing.T, want string) {
	t.Helper()
	defer c.conn.Close()
	var got []string
	for range strings.Fields(want) {
		line, err := c.in.ReadString('\n')
		for err == nil && (line[0] == '$' || line[0] == '*') && line[1] != '-' {
			line, err = c.in.ReadString('\n')
		}
		if err != nil {
			t.Fatalf("after %q: %v", got, err)
		}
		got = append(got, strings.ReplaceAll(strings.TrimSpace(line), c.l.tag, "#"))
	}
	if !slices.Equal(got, strings.Fields(want)) {
		t.Errorf("got %q, want %s", got, want)
	}
}

// A batch is acknowledged before FINISH. So each request that begins while it is pending must see its writes.
func TestPendingBatch_RequestsOnItsKeysWaitAndOthersGoOn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l := newLockedPartition(t)
		const script = `EVAL "return redis.call('%s', KEYS[1]%s)" 1 #a`
		for _, c := range []struct{ commands, want string }{
			{"GET #a", "new"},
			{"MGET #b #a; GET #b", "old new old"},
			{"MULTI; GET #b; GET #a; EXEC", "+OK +QUEUED +QUEUED old new"},
			{"WATCH #a; GET #a; MULTI; SET #b 1; EXEC", "+OK new +OK +QUEUED +OK"},
			{"SORT #other BY nosort GET #*", "new"},
			{"DBSIZE", ":5"},
			{"KEYS *list", "#list"},
			{"SCAN 0 MATCH *list COUNT 1000", "0 #list"},
			{"BLPOP #list #other 0.001", "#list new"},
			{"APPEND #a !; GET #a", ":4 new!"},
			{"SET #a 1; SETNX #absent 1; RENAME #absent #c; SET #c 2; GET #c", "+OK :1 +OK +OK 2"},
			{fmt.Sprintf(script, "GET", ""), "new"},
			{fmt.Sprintf(script, "APPEND", ", '!'") + "; GET #a", ":4 new!"},
		} {
			l.send("DEL #list #other #absent #c; MSET #a old #b old #free 0; RPUSH #other a; PING").skipTo("+PONG")
			l.prepare()
			waiting := l.send(c.commands)
			// These pass through the log, so the waiting request has had its chance to run too early.
			l.send("INCR #free; GET #absent; INCR #free; GET #b").expect(t, ":1 $-1 :2 old")
			l.send(`EVAL "return redis.call('INCR', KEYS[1])" 1 #free`).expect(t, ":3")
			l.send("READONLY; GET #a").expect(t, "+OK old")
			l.participate(&txn.Finish{Epoch: 1, ID: l.id, Commit: true})
			bubble.Step(t, c.commands, func(t *testing.T) { waiting.expect(t, c.want) })
			if t.Failed() {
				return
			}
		}
	})
}

func (c *lineConn) skipTo(last string) {
	defer c.conn.Close()
	for {
		line, err := c.in.ReadString('\n')
		if err != nil || line[0] == '-' {
			c.l.t.Fatalf("the reply is %q, %v, want no error", line, err)
		}
		if strings.TrimSpace(line) == last {
			return
		}
	}
}

func TestPendingBatch_ScriptsThatWaitTooLongGetClusterDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l := newLockedPartition(t)
		l.prepare()
		var waiting []*lineConn
		for range 3 {
			waiting = append(waiting, l.send(`EVAL "return redis.pcall('APPEND', KEYS[1], '!')" 1 #a`))
		}
		for _, c := range waiting {
			if line, err := c.in.ReadString('\n'); !strings.HasPrefix(line, "-CLUSTERDOWN") {
				t.Errorf("the reply is %q, %v, want CLUSTERDOWN", line, err)
			}
		}
		l.participate(&txn.Finish{Epoch: 1, ID: l.id, Commit: true})
		l.send("GET #a").expect(t, "new")
	})
}
