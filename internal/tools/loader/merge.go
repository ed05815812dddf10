package loader

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// MergeInto returns a Store that adds the fields of each record to the hash under its key, like
// HSET. The hash keeps its other fields and its expiry. The Store rejects records of other types,
// and records that have an expiry. The nodes must belong to db's cluster.
//
// A batch request cannot hold HSET, so the Store sends a RESP pipeline to a node. It repeats any
// record that fails there through db, which survives a failover and tells the causes of errors apart.
func MergeInto(db *client.Client, nodes []redis.Server) Store {
	var current atomic.Int32 // index of the node to use
	return func(ctx context.Context, records []Record, fail func(int, error)) error {
		commands := make([][][]byte, len(records)) // the arguments of each HSET after the key
		for i := range records {
			var err error
			commands[i], err = mergeArguments(&records[i])
			if err != nil {
				fail(i, err)
			}
		}
		node := current.Load()
		isDone := pipelineMerges(ctx, nodes[node], records, commands)
		if !slices.Contains(isDone, true) {
			current.CompareAndSwap(node, (node+1)%int32(len(nodes)))
		}
		repeated := map[string]bool{} // the later records of these keys must follow
		for i := range records {
			r := &records[i]
			if commands[i] == nil || (isDone[i] && !repeated[string(r.Key)]) {
				continue
			}
			repeated[string(r.Key)] = true
			k := &remoteKey{ctx: ctx, db: db, key: r.Key}
			k.do(false, append([][]byte{[]byte("HSET"), r.Key}, commands[i]...))
			r.noteOutcome(k.err)
			if errors.Is(k.err, client.ErrWrongType) {
				fail(i, k.err)
			} else if err := report(fail, i, k.err); err != nil {
				return err
			}
		}
		return nil
	}
}

// pipelineMerges sends the commands for the first record's database, and reports which succeeded.
func pipelineMerges(ctx context.Context, node redis.Server, records []Record, commands [][][]byte) []bool {
	isDone := make([]bool, len(records))
	conn, err := node.Dial(ctx)
	if err != nil {
		return isDone
	}
	defer conn.Close()
	selected, _ := database.Split(records[0].Key)
	if selected != 0 {
		if _, err := conn.Do("SELECT", strconv.Itoa(selected)); err != nil {
			return isDone
		}
	}
	var sent []int
	for i, r := range records {
		if db, key := database.Split(r.Key); db == selected && commands[i] != nil {
			conn.SendBytes("HSET", append([][]byte{key}, commands[i]...)...)
			sent = append(sent, i)
		}
	}
	if err = conn.StartTimeout(); err == nil {
		err = conn.Flush()
	}
	for _, i := range sent {
		if err == nil || resp.ErrorClass(err) != "" {
			err = conn.Skip()
		}
		isDone[i] = err == nil
		records[i].written = records[i].written || isDone[i]
		// A lost write has either no reply, or one of the general class ERR.
		class := resp.ErrorClass(err)
		records[i].uncertain = records[i].uncertain || class == "" || class == "ERR"
	}
	return isDone
}

// mergeArguments returns the fields and values of the hash in r, or an error if HSET cannot store all of r.
func mergeArguments(r *Record) (args [][]byte, err error) {
	v := &rdb.Value{}
	if r.Typed {
		if v, err = rdb.Restore(r.Value); err != nil {
			return nil, err
		}
	}
	if v.Type != rdb.Hash || v.IsEmpty() || r.TTL != 0 || v.Soonest(0) != 0 {
		return nil, errors.New("--merge needs a hash without an expiry")
	}
	for _, e := range v.Elements {
		args = append(args, e.Key, e.Value)
	}
	return args, nil
}
