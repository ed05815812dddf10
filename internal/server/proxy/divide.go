package proxy

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
	"github.com/prakashpandey/vegadb/internal/server/proxy/pipeline"
)

// This file makes an attempt of a WATCH whose keys span several partitions. The front end implements
// WATCH by fetching the keys' versions with VEGA VERSION, so that EXEC can check later that they have
// not changed. A key's version must come from its own leader, so the attempt has one part per
// partition. The pipeline sees only the whole, and repeats all parts if one of them fails.

// parts holds the parts of an attempt.
type parts struct {
	calls     []*call
	positions [][]int // for each part, the positions of its keys among the keys of the whole
	pending   int
}

// divide starts one part for each partition.
func (f *call) divide() {
	c := f.conn
	cmd := f.Commands[0]
	keys := cmd.KeyList()
	slots := c.Slots()
	groups := groupByPartition(slots, keys, keys.Len())
	f.parts = &parts{positions: groups, pending: len(groups)}
	for _, group := range groups {
		args := slices.Clone(cmd.Args[:cmd.Spec.FirstKey])
		for _, i := range group {
			args = append(args, keys.At(i))
		}
		part := c.newCall()
		part.whole = f
		part.partLease = f.lease().Account().Lease()
		part.Proto = f.Proto
		part.Options = f.Options
		part.Retry = f.Retry
		part.Partition = slots.Of(keys.At(group[0]))
		part.Add(nil, []request.Command{{Spec: cmd.Spec, Args: args}})
		part.action = pipeline.Send
		if (environment{c}).Leads(part.Partition) {
			part.action = pipeline.Execute
		}
		f.parts.calls = append(f.parts.calls, part)
		part.perform()
	}
}

// joinPart records that a part has its result. After the last one, it reports the merged result.
func (f *call) joinPart() {
	all := f.parts
	all.pending--
	if all.pending > 0 {
		return
	}
	f.parts = nil
	f.Result = all.merge()
	for _, part := range all.calls {
		part.recycle()
	}
	f.conn.pipeline.Receive(f.conn.now, &f.Call)
}

// merge returns the versions in the original order of their keys, or the result of a part that failed.
func (all *parts) merge() forward.Result {
	count := 0
	for _, group := range all.positions {
		count += len(group)
	}
	versions := make([][]byte, count)
	for i, part := range all.calls {
		elements, ok := request.Elements(part.Result.Reply, len(all.positions[i]))
		if !ok {
			return part.Result
		}
		for n, position := range all.positions[i] {
			versions[position] = elements[n]
		}
	}
	merged := all.calls[0].Result
	merged.Reply = request.Array(versions)
	merged.Version = 0
	return merged
}
