package optimistic

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/migrate"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file connects package migrate, which implements the MIGRATE command, to the engine. MIGRATE
// dumps keys, restores them on another server, and then deletes them here. The dump and the
// deletion are short atomic steps, and no locks are held during the network I/O in between.
//
// Each step runs as a job, in the same way as a script: it waits in a queue called a lane, works on
// private copies of the keys, and is repeated if they change before it commits. The job for the
// whole request never runs. It serves only as a template that gives each step its connection,
// partition and lane.

// Migrate validates the arguments of MIGRATE and returns a function that executes it. The function
// blocks, because it runs each step of the migration as a job and waits for it.
func (c *Conn) Migrate(r *request.Request, target Target) (run func(*request.Reply) error, err error) {
	e := c.runner
	template := c.newJob(r, target)
	retryable := template.session != nil
	// The user has been authorized for the keys, but may not have permission to run DUMP and DEL.
	template.request.User = nil
	// position is how far the write-ahead log must have been written before the reply may be sent.
	var position uint64
	m, err := migrate.New(template.request.Commands[0], e.Network, func(step func(migrate.Keys) error) error {
		j := template.newStep()
		err := e.runStep(j, step)
		position = max(position, j.position)
		return err
	})
	if err != nil {
		return nil, err
	}
	slot := template.slot
	if r.Native { // only a Redis Cluster client may be redirected with MOVED
		slot = request.NoSlot
	}
	return func(out *request.Reply) error {
		if err := m.Run(e.Ctx, out.W); err != nil {
			request.WriteError(out.W, dataset.ClientError(err, slot))
		}
		out.Position = position
		// The reply is not stored for retries, and the client must be told so.
		if retryable {
			out.MarkUnrecorded()
		}
		// A failure is reported in the reply, because earlier steps may already have taken effect.
		return nil
	}, nil
}

// newStep returns a job for one step of j's request. The new job has no idempotency key, the ID
// under which a reply is stored so that a client's retry is not executed again.
func (j *job) newStep() *job {
	step := &job{conn: j.conn, partition: j.partition, slot: j.slot, slots: j.slots, lane: j.lane}
	step.scope = j.scope
	step.epoch = j.epoch
	step.request.Request = j.request.Request
	return step
}

// await runs a job that has no deferred reply, and blocks until the job is complete. Every job
// completes eventually, even if the engine shuts down.
func (e *Runner) await(j *job) {
	own := j.conn.account.Lease()
	defer own.Close()
	j.memory.lease = cmp.Or(j.w.Lease(), &own)
	j.completed = make(chan struct{})
	e.lanes.add(j)
	<-j.completed
}

// runStep runs one step of MIGRATE as a job and waits for it to commit.
func (e *Runner) runStep(j *job, step func(migrate.Keys) error) error {
	var stepErr error
	j.w = &resp.Writer{Proto: 2}
	j.run = func(b *jobBatch) error {
		stepErr = step(stepKeys{&b.copySet})
		return stepErr
	}
	e.await(j)
	// A job without an idempotency key keeps the outcome "open" if it succeeds.
	if j.outcome == outcomeOpen {
		return nil
	}
	return cmp.Or(stepErr, j.err, migrate.ErrorOf(j.w.Buf))
}

// stepKeys implements migrate.Keys on the copies of the job that runs a step.
type stepKeys struct{ *copySet }

func (k stepKeys) Version(key []byte) (uint64, error) { return k.versionOf(key) }

func (k stepKeys) Unchanged(key []byte, version uint64) (bool, error) {
	return k.unchanged(request.Check{Key: key, Version: version})
}

func (k stepKeys) Execute(name string, key []byte) (reply []byte) {
	w := resp.Writer{Proto: 2}
	k.ws.execute(&w, &request.Command{Spec: k.runner.Commands.Find(name), Args: [][]byte{[]byte(name), key}})
	return w.Buf
}
