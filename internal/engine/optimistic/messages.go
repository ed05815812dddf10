package optimistic

import (
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file handles PUBLISH inside a job, that is, a script or transaction that may run several
// times before it commits. A job's messages must be delivered only if the job commits, and in the
// same order as the writes.
//
// A standalone node delivers the messages while the commit still holds its locks. In a cluster,
// they are included in the commit's log entries, and package server/bus delivers them when those
// entries are applied. The job's reply waits for the delivery, but the jobs queued behind it do
// not.

// messageState tracks the Pub/Sub messages of a job.
type messageState struct {
	published bool // the last attempt published a message
	// ofEarlierAttempt is set if the job received the stored reply of an earlier attempt, which may
	// have published messages.
	ofEarlierAttempt bool
	token            uint64 // identifies the commit; 0 until there is one
}

// publish buffers a message until the job commits. It replies with the current number of
// subscribers.
func (ws *workspace) publish(w *resp.Writer, cmd request.Command) error {
	if err := ws.charge(messageBytes + len(cmd.Args[1]) + len(cmd.Args[2])); err != nil {
		return err
	}
	m := wire.Message{Channel: cmd.Args[1], Payload: cmd.Args[2]}
	if cmd.Spec.Tag == command.TagSPublish {
		m.Kind = wire.KindSharded
	}
	ws.messages = append(ws.messages, m.Clone())
	w.Int(ws.runner.Host.Receivers(ws.runner.Ctx, &ws.messages[len(ws.messages)-1]))
	return nil
}

// logsMessages reports whether the batch has messages that must be included in its log entries.
func (b *jobBatch) logsMessages() bool {
	return len(b.ws.messages) > 0 && b.runner.Clustered
}

// appendMessages appends the batch's messages to the ops of one of its entries. The commit has
// parts entries in total, and part is the index of this one.
func (b *jobBatch) appendMessages(ops []byte, part, parts int) []byte {
	if part == 0 {
		b.assignToken()
		b.runner.Host.ExpectMessages(b.token)
	}
	a := wire.Announcement{Token: b.token, Part: uint64(part), Parts: uint64(parts), Messages: b.ws.messages}
	return command.AppendAnnounce(ops, a.Append(nil))
}

// assignToken picks a random token that identifies the commit's messages, and gives it to each job
// that published one, so that the job can wait for their delivery.
func (b *jobBatch) assignToken() {
	// The bus reserves 0 and adds small numbers to the token, so avoid both 0 and overflow.
	b.token = rand.Uint64()>>1 + 1
	b.published = true
	for _, j := range b.jobs {
		if j.messages.published {
			j.messages.token = b.token
		}
	}
}

// publishLocked delivers the messages of a commit on a standalone node. It is called while the
// commit's last entry is being applied to p.
func (b *jobBatch) publishLocked(p *partition.Partition) {
	b.published = true
	b.runner.Host.Publish(0, b.ws.messages, max(b.position, p.Latest()))
}

// publishUnlogged delivers the batch's messages if the commit did not. That happens when the commit
// had no log entry.
func (b *jobBatch) publishUnlogged() {
	if b.published || len(b.ws.messages) == 0 {
		return
	}
	var token uint64
	if b.logsMessages() {
		b.assignToken()
		token = b.token
	}
	b.runner.Host.Publish(token, b.ws.messages, b.position)
}

// awaitMessages holds back j's reply until the cluster has delivered its messages, so that the
// client's next message cannot overtake them. If it returns true, it will call j.done itself.
// Otherwise there is nothing to wait for.
func (j *job) awaitMessages() bool {
	m := j.messages
	if m.token == 0 && !m.ofEarlierAttempt {
		return false
	}
	e := j.conn.runner
	committed := j.outcome == outcomeOpen || j.outcome == outcomeStored
	if !committed || !e.Clustered {
		return false
	}
	e.Host.AwaitMessages(m.token, func(err error) {
		// The outcome is reported as unknown, so a client that has an idempotency key will retry.
		if err != nil {
			j.fail(err)
		}
		j.done()
	})
	return true
}
