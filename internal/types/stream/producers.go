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

// XADD with IDMP names a producer and a request. If the stream remembers that request, it adds
// nothing and returns the ID of the first time. The Side has these elements for it. A name is
// the producer after its length, and then the request's idempotency key:
//
//	key                             value
//	7                               seconds 8, most requests 8, requests added 8, duplicates 8
//	8 | name                        the ID of the request's entry, 16
//	9 | producer | ID 16 | key      nothing: the requests of a producer, the oldest first
//	10 | ID 16 | name               nothing: all requests, the oldest first
//
// A request expires by the time in its ID. Reads skip it from then on, and later requests remove it.

// expiredAtOnce is how many expired requests a new one removes.
const expiredAtOnce = 16

// request is the name of an XADD.
type request struct{ producer, key []byte }

func (r request) append(dst []byte) []byte {
	return append(command.AppendBytes(dst, r.producer), r.key...)
}

// requestOf returns a copy of the request in a name.
func requestOf(name []byte) (r request) {
	r.producer, r.key, _ = command.CutBytes(bytes.Clone(name))
	return r
}

// producers has the settings and counters of a stream's producers. Its List stays empty.
type producers struct {
	*stream
	rdb.Producers
	oldest streamID // the requests of entries before it have expired
}

// producers returns the state as of now, in unix ms.
func (s *stream) producers(now int64) *producers {
	p := &producers{stream: s, Producers: *rdb.NewProducers()}
	if e, ok := s.side.Get(s.key(sideProducers)); ok {
		for i, field := range p.numbers() {
			*field = be.Uint64(e.Value[8*i:])
		}
	}
	p.oldest.Ms = uint64(max(now-1000*int64(p.Seconds)+1, 0))
	return p
}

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

// stored returns the entry of a request, which may have expired.
func (p *producers) stored(r request) (id streamID, ok bool) {
	e, ok := p.side.Get(r.append(p.key(sideRequest)))
	if !ok {
		return id, false
	}
	return streamIDOf(e.Value), true
}

// find returns the entry of a request that has not expired.
func (p *producers) find(r request) (id streamID, ok bool) {
	id, ok = p.stored(r)
	return id, ok && !id.less(p.oldest)
}

// remember records the entry of a request. The caller calls save.
func (p *producers) remember(r request, id streamID) {
	p.forget(r)
	var scratch [16]byte
	p.put(r.append(p.key(sideRequest)), id.append(scratch[:0]))
	p.put(append(id.append(p.producerKey(r.producer)), r.key...), nil)
	p.put(r.append(id.append(p.key(sideExpiring))), nil)
	prefix := p.producerKey(r.producer)
	if from, to := p.span(prefix); uint64(to-from) > p.MaxRequests {
		p.forget(request{r.producer, bytes.Clone(p.side.At(from).Key[len(prefix)+16:])})
	}
}

func (p *producers) forget(r request) {
	id, ok := p.stored(r)
	if !ok {
		return
	}
	p.side.Delete(r.append(p.key(sideRequest)))
	p.side.Delete(append(id.append(p.producerKey(r.producer)), r.key...))
	p.side.Delete(r.append(id.append(p.key(sideExpiring))))
}

// live returns the places from … to-1 of the requests that have not expired, the oldest first.
func (p *producers) live() (from, to int) {
	_, to = p.span(p.key(sideExpiring))
	return p.side.BelowKey(p.oldest.append(p.key(sideExpiring)), false), to
}

// record remembers a new request, and removes some that have expired.
func (p *producers) record(r request, id streamID) {
	for range expiredAtOnce {
		first := p.side.BelowKey(p.key(sideExpiring), false)
		if live, _ := p.live(); live == first {
			break
		}
		p.forget(requestOf(p.side.At(first).Key[1+16:]))
	}
	p.remember(r, id)
	p.Added++
	p.save()
}

// count returns the number of producers that have a request which has not expired.
func (p *producers) count(c *command.Call) (n int) {
	for at, end := p.span(p.key(sideProduced)); at < end; {
		c.AddWork(1)
		key := p.side.At(at).Key
		_, rest, _ := command.CutBytes(key[1:])
		prefix := bytes.Clone(key[:len(key)-len(rest)])
		_, at = p.span(prefix)
		if newest := streamIDOf(p.side.At(at - 1).Key[len(prefix):]); !newest.less(p.oldest) {
			n++
		}
	}
	return n
}

// info returns the pairs for XINFO STREAM.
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

// writeRequests writes the reply of XINFO STREAM REQUESTS: producer, key and ID of each request.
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

// contentKey returns the idempotency key of IDMPAUTO: a hash of the fields that does not depend on
// their order. It has the bits of Redis 8.8, so a request is also recognized after a move from there.
func contentKey(fields [][]byte) []byte {
	var sum, xor xxh3.Uint128
	var length [8]byte
	hasher := xxh3.New()
	for i := 0; i < len(fields); i += 2 {
		binary.LittleEndian.PutUint64(length[:], uint64(len(fields[i])))
		hasher.Reset()
		for _, part := range [...][]byte{fields[i], length[:], fields[i+1]} {
			_, _ = hasher.Write(part) // it never fails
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

// idempotence is the option IDMP or IDMPAUTO of XADD.
type idempotence struct {
	request // the key is nil for IDMPAUTO
	given   bool
	args    [][]byte // IDMP or IDMPAUTO with its arguments
	// force is for tools that repeat the log of another server: the entry may have any ID, and is
	// added even if the request is known.
	force bool
}

// parse reads the option at the beginning of args, and returns the number of its arguments; 0 if it
// is another one.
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

func doXIdmpRecord(c *command.Call) {
	r := request{c.Args[2], c.Args[3]}
	id, err := parseStreamID(c.Args[4], 0)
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

func doXCfgSet(c *command.Call) {
	s := openExisting(c, c.Args[1])
	if s == nil {
		return
	}
	seconds, most, err := parseSettings(c.Args[2:])
	if c.ReplyIfError(err) {
		return
	}
	p := s.producers(c.Now)
	seconds = cmp.Or(seconds, p.Seconds)
	most = cmp.Or(most, p.MaxRequests)
	if seconds != p.Seconds || most != p.MaxRequests { // as Redis documents, all requests are forgotten
		p.Seconds = seconds
		p.MaxRequests = most
		p.save()
		for _, kind := range [...]byte{sideRequest, sideProduced, sideExpiring} {
			s.side.Cut(s.span(s.key(kind)))
		}
	}
	c.W.OK()
}

// parseSettings reads the options of XCFGSET. A number is 0 if its option is absent.
func parseSettings(args [][]byte) (seconds, most uint64, err *resp.Error) {
	if len(args) == 0 {
		return 0, 0, resp.Err("At least one parameter must be specified")
	}
	for ; len(args) > 0 && err == nil; args = args[min(2, len(args)):] {
		switch more := len(args) > 1; {
		case resp.EqualFold(args[0], "idmp-duration") && more:
			err = parseSetting(&seconds, args[1], "IDMP-DURATION", rdb.MostSeconds, "seconds")
		case resp.EqualFold(args[0], "idmp-maxsize") && more:
			err = parseSetting(&most, args[1], "IDMP-MAXSIZE", rdb.MostRequests, "entries")
		default:
			err = command.ErrSyntax
		}
	}
	return seconds, most, err
}

func parseSetting(to *uint64, arg []byte, name string, most int64, unit string) *resp.Error {
	n, err := parse.Integer(arg)
	switch {
	case *to != 0:
		return resp.Errf("%s specified multiple times", name)
	case err == nil && (n < 1 || n > most):
		return resp.Errf("%s must be between 1 and %d %s", name, most, unit)
	}
	*to = uint64(n)
	return err
}
