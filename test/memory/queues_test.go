//go:build linux && memory

package memory

import (
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file contains the scenarios in which a job queue fills the nodes. They are methods of row, a
// set of real servers that each run in a cgroup limited to r.cgroupBytes, and they fail if a server
// is killed for exceeding that limit. r.nearlyFull reports whether the data has reached 95% of
// maxmemory, and r.settle waits until all nodes have caught up. c.Want(want, command...) sends a
// command and checks its reply.

// A queue is a list of numbered jobs. It checks that every job that left the list was delivered to
// exactly one client, unless the test closed that client's connection.
type queue struct {
	key      string
	jobBytes int
	pushed   int

	mu        sync.Mutex
	delivered map[int]int // delivery count per job; guarded by mu
	maxLost   int         // maximum number of jobs lost on closed connections
}

// jobDigits is the length of the zero-padded job number at the start of each job.
const jobDigits = 8

// fillQueue pushes jobs until the nodes are nearly full.
func (r *row) fillQueue(t *testing.T, key string, jobBytes int) *queue {
	q := &queue{key: key, jobBytes: jobBytes, delivered: map[int]int{}}
	for c := r.dial(t); !r.nearlyFull(c); {
		var jobs []string
		for range max(mib/2/jobBytes, 1) {
			// A job is its number followed by jobBytes of noise. The arbitrary multiplier 401
			// varies the offset into the noise.
			jobs = append(jobs, fmt.Sprintf("%0*d%s", jobDigits, q.pushed, noise[q.pushed*401%mib:][:jobBytes]))
			q.pushed++
		}
		c.Want(q.pushed, "RPUSH", key, jobs)
	}
	return q
}

// record counts the jobs in a reply as delivered, and returns how many there were.
func (q *queue) record(reply string) (jobs int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if resptest.Lost(reply) {
		return 0
	}
	for _, text := range resptest.Strings(reply) {
		// Recognize jobs by their length, because a BLMPOP reply also contains the key name.
		if len(text) == jobDigits+q.jobBytes {
			number, _ := strconv.Atoi(text[:jobDigits])
			q.delivered[number]++
			jobs++
		}
	}
	return jobs
}

// drain pops the remaining jobs and checks that none was lost or delivered twice.
func (q *queue) drain(t *testing.T, c *resptest.Client) {
	for q.record(c.Do("LPOP", q.key, max(mib/q.jobBytes, 1))) > 0 {
	}
	c.Want(0, "LLEN", q.key)
	if lost := q.pushed - len(q.delivered); lost > q.maxLost {
		t.Errorf("%d of %d jobs were never delivered, want at most %d", lost, q.pushed, q.maxLost)
	}
	for job, times := range q.delivered {
		if times > 1 {
			t.Errorf("job %d was delivered %d times, want once", job, times)
		}
	}
}

// burst makes 200 workers pop 300 kB each at the same time, divided into jobsPerWorker jobs. Five
// workers disconnect instead of reading their replies.
func (r *row) burst(t *testing.T, jobsPerWorker int) {
	const workers, disconnecting, replyBytes = 200, 5, 300_000
	defer r.logPeak(t)()
	q := r.fillQueue(t, "jobs", replyBytes/jobsPerWorker)
	q.maxLost = disconnecting * jobsPerWorker
	clients := make([]*resptest.Client, workers)
	for i := range clients {
		clients[i] = resptest.Dial(t, r.addr, "PING")
		clients[i].Timeout = *stepTimeout
	}
	// Pause the server so that it receives all of the commands together.
	must(t, r.Node(1).Pause())
	for _, c := range clients {
		c.Send("BLMPOP 0 1", q.key, "RIGHT", "COUNT", jobsPerWorker)
	}
	must(t, r.Node(1).Resume())
	var wg sync.WaitGroup
	for i, c := range clients {
		if i < disconnecting {
			c.Close()
		} else {
			wg.Go(func() { q.record(c.Receive()) })
		}
	}
	wg.Wait()
	q.drain(t, r.dial(t))
}

// crashAfterCatchUp kills a follower as soon as it has received a snapshot. At that point its files
// contain two queues in different partitions, a deleted one and a live one, each large enough to
// fill the node. The follower must still be able to restart.
func (r *row) crashAfterCatchUp(t *testing.T) {
	// The keys hash to slots 3300 and 15495, which belong to different partitions. secondGroup is
	// the Raft group of the second key's partition.
	const first, second, secondGroup = "b", "a", 2
	defer r.logPeak(t)()
	r.fillQueue(t, first, 20_000)
	r.settle(t)
	follower := r.Node(3)
	// Save the first queue in the follower's snapshot, then delete it from memory on all nodes.
	resptest.Dial(t, follower.Addr).Want("+OK", "SAVE")
	r.dial(t).Want(1, "DEL", first)
	for _, n := range r.Nodes() {
		c := resptest.Dial(t, n.Addr)
		must(t, clustertest.Poll(stepContext(t), func() error {
			if used := memoryInfo(c)["resident_data"]; used > r.cgroupBytes/16 {
				return fmt.Errorf("%v still holds %d bytes of data", n, used)
			}
			return nil
		}))
	}
	// Fill the second queue while the follower is down. Then truncate the other nodes' logs, so
	// that the follower needs a snapshot to catch up. A node keeps its log back to the older of its
	// two snapshots, so this takes two rounds.
	must(t, follower.Terminate(stepContext(t)))
	q := r.fillQueue(t, second, 20_000)
	for range 2 {
		r.dial(t).Do("DEL", "{"+second+"}absent") // gives the partition a new entry to snapshot
		for _, n := range r.Nodes()[:2] {
			resptest.Dial(t, n.Addr).Want("+OK", "SAVE")
		}
	}

	must(t, follower.Launch())
	must(t, clustertest.Poll(stepContext(t), func() error {
		files, err := snapshot.ListGroup(vfs.OS(), filepath.Join(follower.DataDir, "snapshots"), secondGroup)
		if err == nil && (len(files) == 0 || files[0].Bytes < int64(r.cgroupBytes/8)) {
			return errors.New("the follower has not received the second queue")
		}
		return err
	}))
	// Both queues are now on the follower's disk. It must restart within its cgroup and serve every
	// job.
	follower.Kill()
	must(t, follower.Launch())
	r.settle(t)
	q.drain(t, resptest.Dial(t, follower.Addr))
}
