package proxy

import (
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/request"
)

// newDivided builds the forwardedRequest for a WATCH whose keys span several partitions. The front
// end implements WATCH by fetching the keys' versions with VEGA VERSION, so that EXEC can check
// later that they have not changed. A key's version must come from its own leader, so the request
// has one part per partition. The replies are merged back into the original key order and written
// to out. If any part fails, the client receives its error instead.
func (c *ConnBackend) newDivided(r *request.Request, slots *ring.Table, out *request.Reply) *forwardedRequest {
	cmd := &r.Commands[0]
	// name is everything before the keys, that is, VEGA VERSION.
	name := cmd.Args[:cmd.Spec.FirstKey]
	keys := cmd.Args[cmd.Spec.FirstKey:]
	indexes := make(map[int][]int) // positions in keys, grouped by partition
	for i, key := range keys {
		partition := slots.Of(key)
		indexes[partition] = append(indexes[partition], i)
	}
	f := c.newForwardedRequest(out, len(indexes))
	for i, partition := range slices.Sorted(maps.Keys(indexes)) {
		args := slices.Clone(name)
		for _, pos := range indexes[partition] {
			args = append(args, keys[pos])
		}
		f.parts[i].setCommand(r, partition, args)
	}
	versions := make([][]byte, len(keys))
	f.complete = func(f *forwardedRequest) {
		for i := range f.parts {
			p := &f.parts[i]
			reply := p.replyInRESP()
			partVersions, ok := request.Elements(reply, len(indexes[p.partition]))
			if !ok { // the reply is an error
				setReply(f.clientReply.W, reply)
				return
			}
			for n, pos := range indexes[p.partition] {
				versions[pos] = partVersions[n]
			}
		}
		setReply(f.clientReply.W, request.Array(versions))
	}
	return f
}
