package optimistic

import "github.com/prakashpandey/vegadb/internal/request"

// A client repeats a request whose reply it has lost, with the same idempotency key. The commit of a job stores
// the reply under that key, and fails if the partition has the key already. The functions here then give the
// job the stored reply, so that its commands take effect only once.

// mayStoreError reports whether one partition gets all attempts of the job, so that it can store the job's error
// for them. In a cluster, any partition could get a delayed attempt of a job without declared keys.
func (j *job) mayStoreError() bool {
	fixed := j.partition != nil || !j.conn.runner.Node.Clustered() || j.slot != request.NoSlot && j.request.Clustered
	return fixed && j.session != nil && !j.readOnly
}
