package stream

import (
	"bytes"
	"math"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements XADD, which appends an entry to a stream, and XSETID. An XADD with the IDMP
// or IDMPAUTO option is idempotent: the stream records the request, so that a retry does not add a
// second entry (see producers.go).

var errStreamTop = resp.Err("The ID specified in XADD is equal or smaller than the target stream top item")

// parseXAdd parses an XADD request into its options t, its ID and the entry's fields. If the
// request is invalid, it replies with an error and returns nil fields.
func parseXAdd(c *command.Call, t *trimOptions) (id newID, fields [][]byte) {
	at, err := t.parse(c, c.Args, true)
	if err == nil && at == len(c.Args) {
		parse.RejectArity(c)
		return id, nil
	}
	if err == nil {
		id, err = parseNewID(idArg(c, &c.Args[at]))
	}
	switch {
	case err != nil:
	case t.idmp.given && !id.auto && !t.idmp.force:
		err = resp.Err("syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs")
	default:
		err = t.check(true)
	}
	switch n := len(c.Args) - at - 1; {
	case err != nil:
		c.W.Error(err)
	case n < 2 || n%2 != 0:
		parse.RejectArity(c)
	case id == newID{}:
		c.W.Errf("The ID specified in XADD must be greater than 0-0")
	default:
		fields = c.Args[at+1:]
	}
	return id, fields
}

// doXAdd executes XADD. It appends the entry and then trims the stream if requested. If the request
// is a retry of an idempotent request, it only replies with the ID of the original entry.
func doXAdd(c *command.Call) {
	var t trimOptions
	requested, fields := parseXAdd(c, &t)
	if fields == nil {
		return
	}
	s := openStream(c, c.Args[1])
	switch {
	case s == nil:
		return
	case !s.exists && t.noMkStream:
		c.W.Null()
		return
	}
	var p *producers
	if t.idmp.given {
		p = s.producers(c.Now)
		if t.idmp.key == nil {
			t.idmp.key = contentKey(fields)
		}
		if first, duplicate := p.find(t.idmp.request); duplicate && !t.idmp.force {
			p.Duplicates++
			p.save()
			c.SetEvent(c.Args[1], command.Silent)
			writeStreamID(c.W, first)
			return
		}
	}
	id, err := requested.resolve(s.last, c.Now)
	// mayTrim checks the work limit before anything changes. Approximate trimming removes entries
	// in blocks of entriesPerNode, and the entry that is about to be added may make one more block
	// removable, so allow for that many extra entries.
	if c.ReplyIfError(err) || !s.mayTrim(c, &t, entriesPerNode) {
		return
	}
	s.add(id, fields)
	if p != nil {
		p.record(t.idmp.request, id)
	}
	removed, exact := s.trim(c, &t)
	if removed > 0 {
		c.AddEvent(c.Args[1], "xtrim")
	}
	s.save()
	recordXAdd(c, &t.idmp, exact, id, fields)
	writeStreamID(c.W, id)
}

// recordXAdd records an XADD in the change log, the node's record of recent changes, in a form that
// has the same effect when it is replayed. For example, XADD s * f v is recorded as XADD s
// 1700000000000-0 f v. If exact is not nil, it holds exact trimming options, such as MAXLEN 10,
// that replace the approximate ones in the request.
func recordXAdd(c *command.Call, idmp *idempotence, exact [][]byte, id streamID, fields [][]byte) {
	if !command.RecordsEffects(c) {
		return
	}
	idPos := len(c.Args) - len(fields) - 1 // position of the ID
	options := c.Args[2:idPos]
	if exact != nil {
		options = append(exact, idmp.args...)
		if idmp.force {
			options = append(options, []byte("force"))
		}
	}
	// An ID has at most two 20-digit numbers and a hyphen.
	var scratch [41]byte
	text := id.text(scratch[:0])
	if idmp.given { // IDMP requires the ID *, so keep the original argument
		text = c.Args[idPos]
	}
	recordCommand(c, "xadd", options, text, fields)
}

// recordCommand records a different command on the same key as the effect of the current command.
// id is nil if the recorded command has no ID argument.
func recordCommand(c *command.Call, name string, options [][]byte, id []byte, fields [][]byte) {
	n := len(options) + len(fields)
	if id != nil {
		n++
	}
	command.EffectIsCommand(c, name, c.Args[1], n)
	for _, option := range options {
		command.EffectArg(c, option)
	}
	if id != nil {
		command.EffectArg(c, id)
	}
	for _, field := range fields {
		command.EffectArg(c, field)
	}
}

// newID is the ID argument of XADD. It is either explicit ("5-1"), requests the next sequence
// number ("5-*", which sets autoSeq), or requests a fully generated ID ("*", which sets auto).
type newID struct {
	streamID
	autoSeq, auto bool
}

func parseNewID(arg []byte) (n newID, err *resp.Error) {
	if string(arg) == "*" {
		return newID{auto: true}, nil
	}
	arg, n.autoSeq = bytes.CutSuffix(arg, []byte("-*"))
	n.streamID, err = parseStreamID(arg, 0)
	return n, err
}

// resolve returns the ID to assign to a new entry, given the stream's last ID and the current time
// in Unix milliseconds. It returns an error if the ID would not be greater than last.
func (n newID) resolve(last streamID, now int64) (streamID, *resp.Error) {
	following, ok := last.next()
	switch {
	case !ok:
		return last, resp.Err("The stream has exhausted the last possible ID, unable to add more items")
	case n.auto && uint64(now) > last.Ms:
		return streamID{Ms: uint64(now)}, nil
	// Continue from the last ID if the clock has not passed it, or if "ms-*" names the same
	// millisecond.
	case n.auto, n.autoSeq && n.Ms == last.Ms && last.Seq < math.MaxUint64:
		return following, nil
	case !last.less(n.streamID):
		return last, errStreamTop
	}
	return n.streamID, nil
}

// doXSetID executes XSETID, which sets the stream's last ID and, optionally, its count of entries
// added and its highest deleted ID. It rejects values that contradict the stream's contents.
func doXSetID(c *command.Call) {
	id, err := parseStreamID(idArg(c, &c.Args[2]), 0)
	var deleted streamID
	added := int64(-1)
	for i := 3; i < len(c.Args) && err == nil; i += 2 {
		hasValue := i+1 < len(c.Args)
		switch word := parse.Keyword(c.Args[i]); {
		case word == "entriesadded" && hasValue:
			if added, err = parse.Integer(c.Args[i+1]); added < 0 {
				err = resp.Err("entries_added must be positive")
			}
		case word == "maxdeletedid" && hasValue:
			if deleted, err = parseStreamID(idArg(c, &c.Args[i+1]), 0); err == nil && id.less(deleted) {
				err = resp.Err("The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
			}
		default:
			err = command.ErrSyntax
		}
	}
	if c.ReplyIfError(err) {
		return
	}
	s := openExisting(c, c.Args[1])
	switch {
	case s == nil:
		return
	case id.less(s.deleted):
		err = resp.Err("The ID specified in XSETID is smaller than current max_deleted_entry_id")
	case id.less(s.lastPresent()):
		err = resp.Err("The ID specified in XSETID is smaller than the target stream top item")
	case added >= 0 && int64(s.Len()) > added:
		err = resp.Err("The entries_added specified in XSETID is smaller than the target stream length")
	}
	if c.ReplyIfError(err) {
		return
	}
	s.last = id
	if added >= 0 {
		s.added = added
	}
	if !deleted.isZero() {
		s.deleted = deleted
	}
	s.save()
	c.W.OK()
}
