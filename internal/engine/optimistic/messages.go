package optimistic

import (
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// The messages of a job must have the order of the writes, and only exist if the job commits. A standalone node
// delivers them while the commit holds its locks. In a cluster they are part of the commit's log entries, and
// package server/bus sends them when those are applied. The lane does not wait for that; only the job's reply does.

// messageState is what a job remembers of its messages.
type messageState struct {
	published bool // the last attempt has published
	// ofEarlierAttempt is set if the job got the stored reply of an attempt that may have published.
	ofEarlierAttempt bool
	token            uint64 // identifies the commit; it is 0 until there is one
}

// publish keeps a message until the job has committed. The reply is the number of subscribers at this moment.
func (ws *workspace) publish(w *resp.Writer, cmd request.Command) error {
	if err := ws.charge(messageBytes + len(cmd.Args[1]) + len(cmd.Args[2])); err != nil {
		return err
	}
	m := wire.Message{Channel: cmd.Args[1], Payload: cmd.Args[2]}
	if cmd.Spec.Tag == command.TagSPublish {
		m.Kind = wire.KindSharded
	}
	ws.messages = append(ws.messages, request.Message{Message: m.Clone(), From: ws.caller.Publisher})
	w.Int(ws.runner.Host.Receivers(ws.runner.Ctx, &ws.messages[len(ws.messages)-1].Message))
	return nil
}

// logsMessages reports whether the batch has messages that belong into its log entries.
func (b *batch) logsMessages() bool {
	return len(b.ws.messages) > 0 && b.runner.Clustered && b.ws.clusterVersion >= clusterversion.V4
}

// appendMessages appends the messages of the batch to the ops of one of its entries.
func (b *batch) appendMessages(ops []byte, part, parts int) []byte {
	if part == 0 {
		b.assignToken()
		b.runner.Host.ExpectMessages(b.token)
	}
	a := wire.Announcement{Token: b.token, Part: uint64(part), Parts: uint64(parts)}
	for _, m := range b.ws.messages {
		a.Messages = append(a.Messages, m.Message)
	}
	return command.AppendAnnounce(ops, a.Append(nil))
}

func (b *batch) assignToken() {
	b.token = rand.Uint64()>>1 + 1 // the bus adds small numbers to it, and reserves 0
	b.published = true
	for _, j := range b.jobs {
		if j.messages.published {
			j.messages.token = b.token
		}
	}
}

// publishLocked sends the messages of a standalone node's commit, while its last entry is being applied to p.
func (b *batch) publishLocked(p *partition.Partition) {
	b.published = true
	b.runner.Host.Publish(b.runner.Ctx, 0, b.ws.messages, max(b.position, p.Latest()))
}

// publishUnlogged sends the messages of a commit that has not sent them itself, because it has no log entry or
// because the cluster still has nodes of release 0.3.0.
func (b *batch) publishUnlogged() {
	if b.published || len(b.ws.messages) == 0 {
		return
	}
	var token uint64
	if b.logsMessages() {
		b.assignToken()
		token = b.token
	}
	b.runner.Host.Publish(b.runner.Ctx, token, b.ws.messages, b.position)
}

// awaitMessages delays the reply of a job until the cluster has delivered its messages, so that the client's next
// message cannot overtake them. It reports whether it will call job.done.
func (j *job) awaitMessages() bool {
	m := j.messages
	if m.token == 0 && !m.ofEarlierAttempt {
		return false
	}
	e := j.conn.runner
	committed := j.outcome == outcomeOpen || j.outcome == outcomeStored
	if !committed || !e.Clustered || e.ClusterVersion.Current() < clusterversion.V4 {
		return false
	}
	e.Host.AwaitMessages(m.token, func(err error) {
		if err != nil { // the outcome counts as unknown, so a client with an idempotency key retries
			j.fail(err)
		}
		j.done()
	})
	return true
}
