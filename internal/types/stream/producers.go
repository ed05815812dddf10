package stream

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/bits"

	"github.com/zeebo/xxh3"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements idempotent producers. With the IDMP option, XADD names a producer and an
// idempotency key, which together identify a request. If the stream has already recorded that
// request, XADD adds nothing and returns the ID of the original entry.
//
// Requests are tracked in the stream's side collection, which holds its metadata. Each record's key
// starts with a one-byte kind, shown here as its constant. Sizes are in bytes, "producer" is
// length-prefixed, "key" is the idempotency key, and "ID" is the 16-byte ID of the request's entry:
//
//	record key                          value
//	sideProducers                       retention in seconds (8), maximum requests per
//	                                    producer (8), requests added (8), duplicates (8)
//	sideRequest | producer | key        ID; finds the original entry for a retry
//	sideProduced | producer | ID | key  empty; orders a producer's requests, oldest first
//	sideExpiring | ID | producer | key  empty; orders all requests, oldest first
//
// The pair "producer | key" is called the request's name.
//
// A request's age is determined by the timestamp in its entry's ID. Lookups ignore expired
// requests, and later requests gradually remove them.

// maxExpiredPerAdd is the maximum number of expired requests that are removed each time a new
// request is recorded.
const maxExpiredPerAdd = 16

// request identifies an idempotent XADD by its producer and idempotency key.
type request struct{ producer, key []byte }

func (r request) append(dst []byte) []byte {
	return append(command.AppendBytes(dst, r.producer), r.key...)
}

// requestOf decodes a name written by request.append. The result does not alias name.
func requestOf(name []byte) (r request) {
	r.producer, r.key, _ = command.CutBytes(bytes.Clone(name))
	return r
}

// producers provides access to a stream's idempotent requests, and holds the related settings and
// counters. The embedded List field is used only by dump.
type producers struct {
	*stream
	rdb.Producers
	oldest streamID // requests with a lower entry ID have expired
}

// producers loads the stream's producer state. now, in Unix milliseconds, determines which requests
// have expired.
func (s *stream) producers(now int64) *producers {
	p := &producers{stream: s, Producers: *rdb.NewProducers()}
	if e, ok := s.side.Get(s.key(sideProducers)); ok {
		for i, field := range p.numbers() {
			*field = be.Uint64(e.Value[8*i:])
		}
	}
	// The +1 makes a request expire when it is exactly p.Seconds old.
	p.oldest.Ms = uint64(max(now-1000*int64(p.Seconds)+1, 0))
	return p
}

// numbers returns pointers to the settings and counters, in the order in which they are stored.
func (p *producers) numbers() [4]*uint64 {
	return [...]*uint64{&p.Seconds, &p.MaxRequests, &p.Added, &p.Duplicates}
}

func (p *producers) save() {
	var scratch [32]byte
	for i, field := range p.numbers() {
		be.PutUint64(scratch[8*i:], *field)
	}
	p.put(p.key(sideProducers), scratch[:])
}

func (p *producers) producerKey(producer []byte) []byte {
	return command.AppendBytes(p.key(sideProduced), producer)
}

// stored returns the entry ID recorded for a request, even if the request has expired.
func (p *producers) stored(r request) (id streamID, ok bool) {
	e, ok := p.side.Get(r.append(p.key(sideRequest)))
	if !ok {
		return id, false
	}
	return streamIDOf(e.Value), true
}

// find returns the entry ID recorded for a request. ok is false if the request is unknown or has
// expired.
func (p *producers) find(r request) (id streamID, ok bool) {
	id, ok = p.stored(r)
	return id, ok && !id.less(p.oldest)
}

// insert records the entry ID for a request. If the producer then has more than MaxRequests
// requests, its oldest request is evicted. The caller must call save.
func (p *producers) insert(r request, id streamID) {
	p.evict(r)
	var scratch [16]byte
	p.put(r.append(p.key(sideRequest)), id.append(scratch[:0]))
	p.put(append(id.append(p.producerKey(r.producer)), r.key...), nil)
	p.put(r.append(id.append(p.key(sideExpiring))), nil)
	prefix := p.producerKey(r.producer)
	if from, to := p.span(prefix); uint64(to-from) > p.MaxRequests {
		// The idempotency key follows the producer prefix and the 16-byte ID.
		p.evict(request{r.producer, bytes.Clone(p.side.At(from).Key[len(prefix)+16:])})
	}
}

// evict removes all three records of a request, if it is recorded.
func (p *producers) evict(r request) {
	id, ok := p.stored(r)
	if !ok {
		return
	}
	p.side.Delete(r.append(p.key(sideRequest)))
	p.side.Delete(append(id.append(p.producerKey(r.producer)), r.key...))
	p.side.Delete(r.append(id.append(p.key(sideExpiring))))
}

// live returns the range [from, to) of sideExpiring records for the requests that have not expired,
// oldest first.
func (p *producers) live() (from, to int) {
	_, to = p.span(p.key(sideExpiring))
	return p.side.BelowKey(p.oldest.append(p.key(sideExpiring)), false), to
}

// record removes up to maxExpiredPerAdd expired requests, inserts a new request, and saves the
// counters.
func (p *producers) record(r request, id streamID) {
	for range maxExpiredPerAdd {
		first := p.side.BelowKey(p.key(sideExpiring), false)
		if live, _ := p.live(); live == first {
			break
		}
		// The request's name follows the kind byte and the 16-byte ID.
		p.evict(requestOf(p.side.At(first).Key[1+16:]))
	}
	p.insert(r, id)
	p.Added++
	p.save()
}

// count returns the number of producers that have at least one unexpired request.
func (p *producers) count(c *command.Call) (n int) {
	for at, end := p.span(p.key(sideProduced)); at < end; {
		c.AddWork(1)
		key := p.side.At(at).Key
		_, rest, _ := command.CutBytes(key[1:])
		prefix := bytes.Clone(key[:len(key)-len(rest)])
		// Skip to the end of this producer's records, the last of which is its newest request.
		_, at = p.span(prefix)
		if newest := streamIDOf(p.side.At(at - 1).Key[len(prefix):]); !newest.less(p.oldest) {
			n++
		}
	}
	return n
}

// info returns the name-value pairs that describe idempotent producers in XINFO STREAM.
func (p *producers) info(c *command.Call) []any {
	from, to := p.live()
	return []any{
		"idmp-duration", int64(p.Seconds),
		"idmp-maxsize", int64(p.MaxRequests),
		"pids-tracked", p.count(c),
		"iids-tracked", to - from,
		"iids-added", int64(p.Added),
		"iids-duplicates", int64(p.Duplicates),
	}
}

// writeRequests writes the reply to XINFO STREAM REQUESTS, which lists the producer, idempotency
// key and entry ID of each unexpired request.
func (p *producers) writeRequests(c *command.Call) {
	from, to := p.live()
	c.AddWork(to - from)
	c.W.Array(to - from)
	for i := from; i < to && !c.W.Exceeded(); i++ {
		key := p.side.At(i).Key
		r := requestOf(key[1+16:])
		c.W.List(r.producer, r.key, streamIDOf(key[1:]))
	}
}

// contentKey returns the idempotency key for IDMPAUTO, which is a hash of the entry's fields that
// does not depend on their order. The hash is identical to the one in Redis 8.8, so retries are
// still recognized after a stream has been migrated from Redis.
func contentKey(fields [][]byte) []byte {
	var sum, xor xxh3.Uint128
	var length [8]byte
	hasher := xxh3.New()
	for i := 0; i < len(fields); i += 2 {
		binary.LittleEndian.PutUint64(length[:], uint64(len(fields[i])))
		hasher.Reset()
		for _, part := range [...][]byte{fields[i], length[:], fields[i+1]} {
			_, _ = hasher.Write(part) // never fails
		}
		h := hasher.Sum128()
		sum.Lo += h.Lo
		sum.Hi += h.Hi
		xor.Lo ^= h.Lo
		xor.Hi ^= h.Hi
	}
	key := binary.LittleEndian.AppendUint64(make([]byte, 0, 16), sum.Lo^bits.RotateLeft64(xor.Hi, 1))
	return binary.LittleEndian.AppendUint64(key, sum.Hi^bits.RotateLeft64(xor.Lo, 1))
}

// idempotence holds the IDMP or IDMPAUTO option of XADD.
type idempotence struct {
	request // the key is nil for IDMPAUTO until it is computed
	given   bool
	args    [][]byte // the option and its arguments, as given in the request
	// force is true if FORCE was given, which allows an explicit ID and adds the entry even if the
	// request is already recorded. It is meant for tools that replay another server's log.
	force bool
}

// parse parses an IDMP, IDMPAUTO or FORCE option at the start of args and returns the number of
// arguments consumed. It returns 0 if args starts with anything else.
func (x *idempotence) parse(args [][]byte) (used int, err *resp.Error) {
	name := "IDMP"
	switch {
	case resp.EqualFold(args[0], "idmp") && len(args) > 2:
		used = 3
	case resp.EqualFold(args[0], "idmpauto") && len(args) > 1:
		used = 2
		name = "IDMPAUTO"
	case resp.EqualFold(args[0], "force") && x.given:
		x.force = true
		return 1, nil
	default:
		return 0, nil
	}
	switch {
	case x.given:
		err = resp.Err("syntax error, IDMP/IDMPAUTO specified multiple times")
	case len(args[1]) == 0:
		err = resp.Errf("syntax error, %s requires a non-empty producer ID", name)
	case used == 3 && len(args[2]) == 0:
		err = resp.Err("syntax error, IDMP requires a non-empty idempotent ID")
	case used == 3:
		x.key = args[2]
	}
	x.producer = args[1]
	x.args = args[:used]
	x.given = true
	return used, err
}

// doXIdmpRecord executes XIDMPRECORD, which associates a request with an entry that already exists.
func doXIdmpRecord(c *command.Call) {
	r := request{c.Args[2], c.Args[3]}
	id, err := parseStreamID(idArg(c, &c.Args[4]), 0)
	switch {
	case err != nil:
	case len(r.producer) == 0:
		err = resp.Err("producer ID must be non-empty")
	case len(r.key) == 0:
		err = resp.Err("idempotent ID must be non-empty")
	}
	if c.ReplyIfError(err) {
		return
	}
	s := openExisting(c, c.Args[1])
	if s == nil {
		return
	}
	p := s.producers(c.Now)
	switch known, found := p.find(r); {
	case !s.has(id):
		c.W.Errf("No such message in stream")
	case found && known != id:
		c.W.Errf("IID already exists for this producer with a different stream ID")
	case found:
		c.W.OK()
	default:
		p.record(r, id)
		c.W.OK()
	}
}

// doXCfgSet executes XCFGSET, which sets how long requests are retained and how many are retained
// per producer.
func doXCfgSet(c *command.Call) {
	s := openExisting(c, c.Args[1])
	if s == nil {
		return
	}
	seconds, maxRequests, err := parseSettings(c.Args[2:])
	if c.ReplyIfError(err) {
		return
	}
	p := s.producers(c.Now)
	seconds = cmp.Or(seconds, p.Seconds)
	maxRequests = cmp.Or(maxRequests, p.MaxRequests)
	// As documented by Redis, changing either setting discards all recorded requests.
	if seconds != p.Seconds || maxRequests != p.MaxRequests {
		p.Seconds = seconds
		p.MaxRequests = maxRequests
		p.save()
		for _, kind := range [...]byte{sideRequest, sideProduced, sideExpiring} {
			s.side.Cut(s.span(s.key(kind)))
		}
	}
	c.W.OK()
}

// parseSettings parses the options of XCFGSET. It returns 0 for an option that was not given.
func parseSettings(args [][]byte) (seconds, maxRequests uint64, err *resp.Error) {
	if len(args) == 0 {
		return 0, 0, resp.Err("At least one parameter must be specified")
	}
	for ; len(args) > 0 && err == nil; args = args[min(2, len(args)):] {
		switch hasValue := len(args) > 1; {
		case resp.EqualFold(args[0], "idmp-duration") && hasValue:
			err = parseSetting(&seconds, args[1], "IDMP-DURATION", rdb.MaxSeconds, "seconds")
		case resp.EqualFold(args[0], "idmp-maxsize") && hasValue:
			err = parseSetting(&maxRequests, args[1], "IDMP-MAXSIZE", rdb.MaxRequests, "entries")
		default:
			err = command.ErrSyntax
		}
	}
	return seconds, maxRequests, err
}

func parseSetting(dst *uint64, arg []byte, name string, limit int64, unit string) *resp.Error {
	n, err := parse.Integer(arg)
	switch {
	case *dst != 0:
		return resp.Errf("%s specified multiple times", name)
	case err == nil && (n < 1 || n > limit):
		return resp.Errf("%s must be between 1 and %d %s", name, limit, unit)
	}
	*dst = uint64(n)
	return err
}
