package direct

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
)

// SHORTCUT: This file is a fast path for the most common kind of write, a RESP command with one key
// on a standalone node. The general path, Writer.Write, supports any number of commands, keys and
// partitions, which costs such a command about 20% more instructions. WriteOneKey avoids that
// overhead and produces the same result.
//
// A write is executed by encoding it as a log entry, which is a fixed-size header followed by the
// command, and committing that entry. The commit appends the entry to the log, applies it to the
// data, and passes the result to a callback, the sink. The entry, its partition and the sink
// together form a partition.Part. The part also refers to the parsed command, its source, so that
// the node does not have to decode the entry that was just encoded.

// shortcut holds the buffers that WriteOneKey reuses from one call to the next.
type shortcut struct {
	sink   sink
	source command.Source
	part   [1]partition.Part
	// header is a precomputed entry header, which is copied to the start of each entry. It is valid
	// as long as the max-value-bytes setting equals maxValue.
	header   [command.HeaderBytes]byte
	maxValue int64
}

// init prepares s on first use, and again whenever the max-value-bytes setting has changed.
func (s *shortcut) init(maxValue int64) {
	command.SetValueLimit(command.Begin(s.header[:0]), maxValue)
	s.maxValue = maxValue
	s.part[0].Sink = &s.sink
	s.part[0].Source = &s.source
}

// WriteOneKey is like Write, but handles only a RESP command with a single key, from a client that
// does not use client-side caching. The reply is always complete when it returns, but must not be
// sent until the log has been written up to out.Position.
func (writer *Writer) WriteOneKey(r *request.Request, route *dataset.Route, out *request.Reply) {
	cmd := &r.Commands[0]
	data := writer.data
	s := &writer.shortcut
	spec := cmd.Spec
	part := &s.part[0]
	if maxValue := data.MaxValueBytes(); maxValue != s.maxValue {
		s.init(maxValue)
	}
	buffer := buffers.Grow(part.Entry, encodedSize(cmd.Args))
	entry, err := spec.Encode(append(buffer, s.header[:]...), cmd.Args, r.Now)
	if err != nil {
		part.Entry = buffers.Reset(buffer, buffers.Small)
		out.Err = err
		return
	}
	command.SetVersion(entry, data.ClusterVersion.Current())
	// A command with a Do function runs, and formats its reply, when the entry is applied. The
	// entry must therefore carry the client's RESP version, a seed for any random choices, and any
	// resource limits.
	if spec.Do != nil {
		command.SetProto(entry, out.W.Proto)
		if spec.UsesRandom {
			entry = dataset.AddSeed(entry, command.HeaderBytes, spec)
		}
		if spec.NeedsLimits(cmd.Args) {
			entry = command.AppendLimits(entry, data.WriteLimits())
		}
	}

	// Find the key's partition. The hint caches it if the key has already been hashed for
	// prefetching.
	number := int(cmd.Hint.Partition)
	if !cmd.Hint.Valid {
		number = route.Slots.Of(cmd.Args[1])
	}
	part.Partition = data.Partitions[number]
	part.Entry = entry
	s.source.Spec = spec
	s.source.Args = cmd.Args
	// Commit applies the entry before it returns, and the sink writes the reply directly to out.
	s.sink.oneKeySpec = spec
	s.sink.out = out.W
	s.source.Hash = cmd.Hint.Hash
	s.source.Hashed = cmd.Hint.Valid
	out.Position, err = data.Commit(&dataset.Submission{Now: r.Now, Parts: s.part[:]})
	part.Entry = buffers.Reset(entry, buffers.Small)
	s.source.Args = nil // do not retain the client's input
	out.Err = err
	if err != nil && errors.Is(err, memory.ErrLimit) {
		data.Limiter.Rejected.Add(1)
	}
}
