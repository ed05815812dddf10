package direct

import (
	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
)

// SHORTCUT. Most writes are a RESP command with one key. The plain path, Writer.Write, handles any number of
// commands, keys and partitions, which costs such a command a fifth more instructions. WriteOneKey leaves that
// out. The plain path gives the same result.

// shortcut has the buffers of WriteOneKey.
type shortcut struct {
	sink sink
	part [1]partition.Part
	// header is copied to the start of each entry. It was encoded for the value maxValue of the setting
	// max-value-bytes.
	header   [command.HeaderBytes]byte
	maxValue int64
}

// WriteOneKey is Write for a RESP command with one key, if r has no Tracker. It never defers the reply.
func (writer *Writer) WriteOneKey(r *request.Request, at *dataset.Route, out *request.Reply) {
	cmd := &r.Commands[0]
	data := writer.data
	s := &writer.shortcut
	spec := cmd.Spec
	part := &s.part[0]
	if maxValue := data.MaxValueBytes(); maxValue != s.maxValue {
		command.SetValueLimit(command.Begin(s.header[:0]), maxValue)
		s.maxValue = maxValue
		part.Sink = &s.sink
	}
	part.Entry = buffers.Grow(part.Entry, encodedSize(cmd.Args))
	entry, err := spec.Encode(append(part.Entry, s.header[:]...), cmd.Args, r.Now)
	if err != nil {
		part.Entry = buffers.Reset(part.Entry, buffers.Small)
		out.Err = err
		return
	}
	command.SetVersion(entry, data.ClusterVersion.Current())
	if spec.Do != nil {
		command.SetProto(entry, out.W.Proto)
		entry = dataset.AddSeed(entry, command.HeaderBytes, spec)
		if spec.NeedsLimits(cmd.Args) {
			entry = command.AppendLimits(entry, data.WriteLimits())
		}
	}
	s.sink.only = spec
	s.sink.out = out.W

	number := int(cmd.Hint.Partition)
	if !cmd.Hint.Valid {
		number = at.Slots.Of(cmd.Args[1])
	}
	part.Partition = data.Partitions[number]
	part.Entry = entry
	out.Position, out.Err = data.Commit(&dataset.Submission{Now: r.Now, Parts: s.part[:]})
	part.Entry = buffers.Reset(entry, buffers.Small)
}
