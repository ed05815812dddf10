package txn

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file encodes and decodes the messages that a two-phase commit coordinator sends to a
// partition, and their replies. Prepare requests a vote on a batch of transactions, Finish commits
// or aborts the batch, and Fence makes the partition reject earlier coordinators.
//
// All numbers are uvarints. An ID is the coordinator's epoch followed by a counter, and a list is
// its length followed by its elements:
//
//	Prepare  1 | ID | Participants | LastSlot | AllKeys (0 or 1) | AfterIndex | Body (the rest)
//	Finish   2 | Epoch | ID | Commit (0 or 1)
//	Fence    3 | Epoch
//	Reply    Verdict | Index | Before (ID) | Pending (ID) | Participants | Shared (IDs)
//
// For example, Finish{Epoch: 4, ID: ID{3, 2}, Commit: true} is encoded as the bytes 2 4 3 2 1.

// The first byte of an encoded message identifies its kind.
const (
	kindPrepare = 1
	kindFinish  = 2
	kindFence   = 3
)

// ErrMalformed is returned by Decode and DecodeReply for invalid input.
var ErrMalformed = errors.New("malformed cross-partition transaction message")

// Append implements Message.
func (p *Prepare) Append(dst []byte) []byte {
	dst = varint.Append(append(dst, kindPrepare), p.ID.Epoch, p.ID.Counter)
	dst = appendPartitions(dst, p.Participants)
	dst = varint.Append(dst, uint64(p.LastSlot), boolToUint(p.AllKeys), p.AfterIndex)
	return append(dst, p.Body...)
}

// Append implements Message.
func (f *Finish) Append(dst []byte) []byte {
	return varint.Append(append(dst, kindFinish), f.Epoch, f.ID.Epoch, f.ID.Counter, boolToUint(f.Commit))
}

// Append implements Message.
func (f *Fence) Append(dst []byte) []byte { return varint.Append(append(dst, kindFence), f.Epoch) }

// IsPrepare reports whether an encoded message is a Prepare.
func IsPrepare(b []byte) bool { return len(b) > 0 && b[0] == kindPrepare }

// IsFence reports whether an encoded message is a Fence.
func IsFence(b []byte) bool { return len(b) > 0 && b[0] == kindFence }

// Decode decodes a message. The Body of a decoded Prepare aliases b.
func Decode(b []byte) (m Message, err error) {
	r := exchange.NewReader(b)
	// The reader retains its first error, so a single check at the end is enough. AtMost reads a
	// number and fails if it exceeds the given bound.
	switch r.Number() {
	case kindPrepare:
		p := &Prepare{ID: readID(r), Participants: readPartitions(r)}
		p.LastSlot = uint16(r.AtMost(ring.Slots - 1))
		p.AllKeys = r.AtMost(1) == 1
		p.AfterIndex = r.Number()
		if r.More() {
			p.Body = r.Rest()
		}
		m = p
	case kindFinish:
		m = &Finish{Epoch: r.Number(), ID: readID(r), Commit: r.AtMost(1) == 1}
	case kindFence:
		m = &Fence{Epoch: r.Number()}
	}
	if m == nil || r.Err() != nil || r.More() {
		return nil, ErrMalformed
	}
	return m, nil
}

// Append appends the encoded reply to dst and returns the extended slice.
func (r *Reply) Append(dst []byte) []byte {
	dst = varint.Append(dst, uint64(r.Verdict), r.Index, r.Before.Epoch, r.Before.Counter)
	dst = varint.Append(dst, r.Pending.Epoch, r.Pending.Counter)
	dst = appendPartitions(dst, r.Participants)
	dst = varint.Append(dst, uint64(len(r.Shared)))
	for _, id := range r.Shared {
		dst = varint.Append(dst, id.Epoch, id.Counter)
	}
	return dst
}

// DecodeReply decodes a reply that was encoded by Reply.Append.
func DecodeReply(b []byte) (Reply, error) {
	r := exchange.NewReader(b)
	reply := Reply{
		Verdict:      Verdict(r.AtMost(uint64(numVerdicts - 1))),
		Index:        r.Number(),
		Before:       readID(r),
		Pending:      readID(r),
		Participants: readPartitions(r),
	}
	for range r.Count() {
		reply.Shared = append(reply.Shared, readID(r))
	}
	if r.Err() != nil || r.More() {
		return Reply{}, ErrMalformed
	}
	return reply, nil
}

// appendPartitions appends a count followed by the partition numbers. readPartitions decodes the
// result.
func appendPartitions(dst []byte, partitions []int) []byte {
	dst = varint.Append(dst, uint64(len(partitions)))
	for _, p := range partitions {
		dst = varint.Append(dst, uint64(p))
	}
	return dst
}

func boolToUint(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

func readID(r *exchange.Reader) ID { return ID{r.Number(), r.Number()} }

func readPartitions(r *exchange.Reader) (partitions []int) {
	for range r.Count() {
		// Every partition owns at least one of the ring.Slots hash slots, so that number also
		// bounds partition numbers.
		partitions = append(partitions, int(r.AtMost(ring.Slots-1)))
	}
	return partitions
}
