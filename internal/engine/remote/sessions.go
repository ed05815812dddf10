package remote

import (
	"cmp"
	"context"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file implements two queries that a job sends to other partitions. In each, a View method
// sends the request on the job's behalf, and a Service method handles it on the partition's leader.
//
// LookUp checks whether the job has already been executed. A client sends the same idempotency key
// (command.Session, a session ID and a sequence number) with every retry, and the partition stores
// the reply under that key. If an unfinished cross-partition transaction carries the same key, the
// lookup waits for it, because it may be the earlier attempt.
//
// ResolveAbsenceTokens checks whether a watched key that did not exist has been written since the
// WATCH. Such a key has no version to compare, and it could have been created and deleted again.
// The leader therefore gives WATCH an absence token in place of a version, and revokes it when the
// key is written.

// Lookup is a query to a partition about a job's idempotency key, used to detect that the job is a
// retry of a request that has already been executed.
type Lookup struct {
	Partition  *partition.Partition
	Session    command.Session
	ReplyBytes int

	// The remaining fields hold the result. New is true if the request has not been executed yet.
	// Otherwise Result is its stored outcome, as returned by node.Set.Writer.Outcome. ReplyFits is
	// false if the partition cannot store a new reply of size ReplyBytes.
	New, ReplyFits bool
	Result         command.Result
}

func (l *Lookup) execute(data *dataset.Dataset) {
	l.Result, l.New = l.Partition.OutcomeAt(l.Session, data.Node.Now())
	l.ReplyFits = !l.New || data.Set.Writer.CanStoreReply(l.Partition, l.Session, l.ReplyBytes)
}

func (l *Lookup) isLocked(locks *partition.Locks) bool { return locks.HasSession(l.Session) }

// LookUp fills in the results of lookups, using local replicas where possible. Lookup.New may
// already be out of date when LookUp returns, so the partition checks the key again when it votes
// on the commit.
func (v *View) LookUp(lookups []Lookup) error {
	requests := map[int]exchange.Writer{}
	sent := map[int][]*Lookup{}
	for i := range lookups {
		l := &lookups[i]
		local, err := v.Open(l.Partition)
		if err == nil && local {
			err = v.awaitFinish(l.Partition, l.isLocked)
		}
		if err != nil {
			return err
		}
		if local {
			l.execute(v.client.data)
			continue
		}
		out := requests[l.Partition.Number]
		out.Bytes(l.Session.ID[:])
		out.Number(l.Session.Seq)
		out.Number(l.Session.Acked)
		out.Number(l.Session.After)
		out.Int(l.ReplyBytes)
		requests[l.Partition.Number] = out
		sent[l.Partition.Number] = append(sent[l.Partition.Number], l)
	}
	return v.callLeaders(exchange.Sessions, requests, v.timeout, func(partition int, in *exchange.Reader) {
		for _, l := range sent[partition] {
			l.New = in.Bool()
			l.ReplyFits = in.Bool()
			l.Result = command.Result{Status: wire.Status(in.Number()), Bytes: in.Bytes()}
			l.Result.Kind = command.ResultKind(in.Number())
		}
	})
}

// lookUpSessions handles the Sessions request sent by View.LookUp.
func (s *Service) lookUpSessions(
	ctx context.Context, p *partition.Partition, in *exchange.Reader, out *exchange.Writer,
) error {
	for in.More() {
		l := Lookup{Partition: p}
		copy(l.Session.ID[:], in.Bytes())
		l.Session.Seq = in.Number()
		l.Session.Acked = in.Number()
		l.Session.After = in.Number()
		l.ReplyBytes = in.Int()
		if err := cmp.Or(in.Err(), awaitFinish(ctx, p, l.isLocked)); err != nil {
			return err
		}
		l.execute(s.data)
		out.Bool(l.New)
		out.Bool(l.ReplyFits)
		out.Number(uint64(l.Result.Status))
		out.Bytes(l.Result.Bytes)
		out.Number(uint64(l.Result.Kind))
	}
	return nil
}

// ResolveAbsenceTokens asks the leaders to resolve the absence tokens that they issued for WATCH
// (see request.FirstAbsenceToken). A token becomes version 0 if its key has not been written since.
// If an error is returned, some checks may still contain their tokens.
func (v *View) ResolveAbsenceTokens(checks []*request.Check) error {
	requests := map[int]exchange.Writer{}
	sent := map[int][]*request.Check{}
	for _, check := range checks {
		partition := v.Slots.Of(check.Key)
		out := requests[partition]
		out.Bytes(check.Key)
		out.Number(check.Version)
		requests[partition] = out
		sent[partition] = append(sent[partition], check)
	}
	return v.callLeaders(exchange.ResolveTokens, requests, v.timeout, func(partition int, in *exchange.Reader) {
		for _, check := range sent[partition] {
			if version := in.Number(); in.Err() == nil {
				check.Version = version
			}
		}
	})
}

// resolveAbsenceTokens handles the ResolveTokens request sent by View.ResolveAbsenceTokens.
func (s *Service) resolveAbsenceTokens(
	_ context.Context, _ *partition.Partition, in *exchange.Reader, out *exchange.Writer,
) error {
	for in.More() {
		out.Number(s.data.Absences.Expected(request.Check{Key: in.Bytes(), Version: in.Number()}))
	}
	return nil
}
