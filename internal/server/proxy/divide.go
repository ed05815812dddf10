package proxy

import (
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/request"
)

// newDivided makes the forward of a WATCH with keys in several partitions. It asks the leader of each
// key for its version, with one VEGA VERSION for each partition.
func (c *Conn) newDivided(r *request.Request, slots *ring.Table) *forward {
	cmd := &r.Commands[0]
	name, keys := cmd.Args[:cmd.Spec.FirstKey], cmd.Args[cmd.Spec.FirstKey:]
	places := make(map[int][]int) // in keys, by partition
	for i, key := range keys {
		partition := slots.Of(key)
		places[partition] = append(places[partition], i)
	}
	f := c.newForward(len(places))
	for i, partition := range slices.Sorted(maps.Keys(places)) {
		args := slices.Clone(name)
		for _, at := range places[partition] {
			args = append(args, keys[at])
		}
		f.parts[i].setCommand(r, partition, args)
	}
	versions := make([][]byte, len(keys))
	f.complete = func(f *forward) {
		for i := range f.parts {
			p := &f.parts[i]
			reply := p.replyInRESP()
			own, ok := request.Elements(reply, len(places[p.partition]))
			if !ok { // an error
				setReply(f.later.W, reply)
				return
			}
			for n, at := range places[p.partition] {
				versions[at] = own[n]
			}
		}
		setReply(f.later.W, request.Array(versions))
	}
	return f
}
