package loader

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/zeebo/xxh3"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// mergeRequests is the number of requests that MergeInto has in flight for one batch.
const mergeRequests = 64

// MergeInto returns a Store that adds the fields of each record to the hash under its key, like
// HSET. The hash keeps its other fields and its expiry. The Store rejects records of other types,
// and records that have an expiry.
func MergeInto(db *client.Client) Store {
	return func(ctx context.Context, records []Record, fail func(int, error)) error {
		// A batch request cannot hold HSET, so each record needs its own request. The records of one
		// key share a queue. Load has already used the low bits of the hash to choose the batch.
		var queues [mergeRequests][]int
		for i := range records {
			q := xxh3.Hash(records[i].Key) >> 32 % mergeRequests
			queues[q] = append(queues[q], i)
		}
		rejections := make([]error, len(records))
		var failures [mergeRequests]error
		var requests sync.WaitGroup
		for q, queue := range queues {
			requests.Go(func() {
				for _, i := range queue {
					rejections[i], failures[q] = merge(ctx, db, &records[i])
					if failures[q] != nil {
						return
					}
				}
			})
		}
		requests.Wait()
		for i, err := range rejections {
			if err != nil {
				fail(i, err)
			}
		}
		return cmp.Or(failures[:]...)
	}
}

// merge writes one record. It returns either why that record was rejected, or a failure that
// concerns the whole batch.
func merge(ctx context.Context, db *client.Client, r *Record) (rejection, failure error) {
	v, err := mergeable(r)
	if err != nil {
		return err, nil
	}
	args := [][]byte{[]byte("HSET"), r.Key}
	for _, e := range v.Elements {
		args = append(args, e.Key, e.Value)
	}
	k := &remoteKey{ctx: ctx, db: db, key: r.Key}
	k.do(false, args)
	r.noteOutcome(k.err)
	if isRecordError(k.err) || errors.Is(k.err, client.ErrWrongType) {
		return k.err, nil
	}
	return nil, k.err
}

// mergeable returns the hash in r, or an error if HSET cannot store all of r.
func mergeable(r *Record) (*rdb.Value, error) {
	v := &rdb.Value{}
	if r.Typed {
		var err error
		if v, err = rdb.Restore(r.Value); err != nil {
			return nil, err
		}
	}
	if v.Type != rdb.Hash || r.TTL != 0 || v.Soonest(0) != 0 {
		return nil, errors.New("--merge needs a hash without an expiry")
	}
	return v, nil
}
