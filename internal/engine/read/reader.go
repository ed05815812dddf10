package read

import (
	"runtime"

	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Service has the state that all readers of a node share. It is safe for concurrent use.
type Service struct {
	*dataset.Dataset
	Absences Absences

	replies replyStats

	// longReadSemaphore has one element for each long read that is using its time slice: see long.go.
	longReadSemaphore chan struct{}
	// longStepSemaphore replaces longReadSemaphore for a single step that exceeds a time slice, such as one match
	// of a regular expression. Nothing can interrupt such a step, so other long reads must not wait for it.
	longStepSemaphore chan struct{}
}

// New returns the Service of a node. Call Absences.Stop when the node stops.
func New(data *dataset.Dataset) *Service {
	s := &Service{
		Dataset:           data,
		longReadSemaphore: make(chan struct{}, max(2, runtime.GOMAXPROCS(0)/2)),
		longStepSemaphore: make(chan struct{}, max(2, runtime.GOMAXPROCS(0)/4)),
	}
	s.Absences.init(data.Set.Observation())
	return s
}

// Reader executes the reads of one client directly on the tables, without a read barrier. That is correct on a
// single node, where the tables have every acknowledged write.
type Reader struct {
	executor
	finished dataset.Finished

	copiedBytes int // the size of the requests that deferred reads have copied
	// longReads counts the long reads that are running. Beyond maxLongReads, further ones wait in waitingReads.
	longReads    int
	waitingReads []*request.Reply
}

// NewReader returns the Reader of a client.
func (s *Service) NewReader(client request.Client, finished dataset.Finished) Reader {
	return Reader{executor: executor{service: s, account: client}, finished: finished}
}

// Read executes a request that changes nothing. It works like request.Backend.Execute.
func (reader *Reader) Read(r *request.Request, at *dataset.Route, out *request.Reply) (pending bool) {
	began := dataset.TimingStart(r)
	reader.begin(r, at.Slots, nil, out)
	p := reader.run(r, at.Partition)
	if reader.stopped {
		rd := reader.newPendingRead(r, at)
		rd.isLong = true
		rd.postpone(r)
		return true
	}
	reader.service.AddReceipt(&r.Options, out, dataset.Receipt{Partition: p, Began: began})
	return false
}

// maxCopiedBytes limits the memory of the requests that the deferred reads of one client have copied.
const maxCopiedBytes = 1 << 20

// Full reports whether the client must wait for its deferred reads before it sends further requests.
func (reader *Reader) Full() bool { return reader.copiedBytes >= maxCopiedBytes }

// Trim frees the buffers of an idle client.
func (reader *Reader) Trim() {
	reader.call = nil
	reader.located = nil
}
