package stream

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

func doXRange(c *command.Call) { xrange(c, c.Args[2], c.Args[3], false) }

func doXRevRange(c *command.Call) { xrange(c, c.Args[3], c.Args[2], true) }

// xrange executes XRANGE or, if backwards is true, XREVRANGE. first and last are the arguments that
// hold the lower and upper bounds.
func xrange(c *command.Call, first, last []byte, backwards bool) {
	from, to, err := parseStreamRange(idArg(c, &first), idArg(c, &last))
	if c.ReplyIfError(err) {
		return
	}
	count := int64(-1)
	for option := range slices.Chunk(c.Args[4:], 2) {
		if len(option) == 1 || !resp.EqualFold(option[0], "count") {
			c.W.Error(command.ErrSyntax)
			return
		}
		n, ok := parse.Int(c, option[1])
		if !ok {
			return
		}
		count = max(n, 0)
	}
	s := openStream(c, c.Args[1])
	switch {
	case s == nil:
	case !s.exists:
		c.W.Array(0)
	case count == 0:
		c.W.NullArray()
	default:
		writeEntries(c, s, from, to, count, backwards)
	}
}

// streamRead is a parsed XREAD or XREADGROUP request, such as "XREAD COUNT 10 BLOCK 5000 STREAMS a
// b 5-1 $". This file parses the request and opens its streams, and deliver.go selects and writes
// the entries.
type streamRead struct {
	group, consumer []byte // nil for XREAD
	noAck           bool
	count           int64  // maximum entries per stream, or -1 for no limit
	block           []byte // BLOCK timeout in ms, or nil if the request does not block
	keys, ids       [][]byte

	claims  bool  // CLAIM was given, so idle pending entries are delivered first
	minIdle int64 // minimum idle time for CLAIM, in ms
	quota   quota
}

// parse parses the request. The IDs are validated later, by open.
func (r *streamRead) parse(args [][]byte) *resp.Error {
	isGroup := isGroupRead(args)
	r.count = -1
	r.quota = noQuota
	for args = args[1:]; len(args) > 0 && r.keys == nil; {
		used, err := r.option(args, isGroup)
		if err != nil {
			return err
		}
		args = args[used:]
	}
	switch {
	case r.keys == nil:
		return command.ErrSyntax
	case r.count > r.quota.entries:
		return resp.Err("MAXCOUNT must be greater than or equal to COUNT")
	case isGroup && r.group == nil:
		return resp.Err("Missing GROUP option for XREADGROUP")
	}
	return nil
}

// isGroupRead reports whether a request is XREADGROUP rather than XREAD. The two commands can be
// distinguished by the lengths of their names.
func isGroupRead(args [][]byte) bool { return len(args[0]) == len("xreadgroup") }

// option parses the option at the start of args and returns the number of arguments consumed.
func (r *streamRead) option(args [][]byte, isGroup bool) (used int, err *resp.Error) {
	word := parse.Keyword(args[0])
	switch {
	case word == "noack":
		r.noAck = true
		return 1, requireGroup(isGroup, "NOACK")
	case len(args) == 1:
		return 0, command.ErrSyntax
	case word == "streams":
		return len(args), r.parseStreams(args[1:], isGroup)
	case word == "group" && len(args) > 2:
		r.group = args[1]
		r.consumer = args[2]
		return 3, requireGroup(isGroup, "GROUP")
	}

	// All remaining options take a single integer.
	n, err := parse.Integer(args[1])
	switch word {
	case "block":
		r.block = args[1]
		if err != nil {
			err = resp.Err("timeout is not an integer or out of range")
		} else if n < 0 {
			err = resp.Err("timeout is negative")
		}
	case "count":
		r.count = n
		if n <= 0 {
			r.count = -1
		}
	case "claim":
		r.claims = true
		r.minIdle = n
		if err != nil {
			err = resp.Err("min-idle-time is not an integer or out of range")
		} else if n < 0 {
			err = resp.Err("min-idle-time must be a positive integer")
		}
		err = cmp.Or(requireGroup(isGroup, "CLAIM"), err)
	case "maxcount", "maxsize":
		r.quota.given = true
		if word == "maxcount" {
			r.quota.entries = n
		} else {
			r.quota.bytes = n
		}
		if err == nil && n < 1 {
			err = resp.Errf("%s must be a positive integer", bytes.ToUpper(args[0]))
		}
	default:
		err = command.ErrSyntax
	}
	return 2, err
}

// requireGroup returns an error if the named option, which only XREADGROUP supports, is used with
// XREAD.
func requireGroup(isGroup bool, option string) *resp.Error {
	if isGroup {
		return nil
	}
	return resp.Errf("The %s option is only supported by XREADGROUP. You called XREAD instead.", option)
}

// parseStreams parses the arguments after STREAMS, which are a list of keys followed by one ID per
// key.
func (r *streamRead) parseStreams(args [][]byte, isGroup bool) *resp.Error {
	switch {
	case len(args)%2 == 0:
		r.keys = args[:len(args)/2]
		r.ids = args[len(args)/2:]
		return nil
	case isGroup:
		return resp.Err("Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified.")
	}
	return resp.Err("Unbalanced 'xread' list of streams: for each stream key an ID, '+', or '$' must be specified.")
}

// streamReadKeys returns the positions of the keys in an XREAD or XREADGROUP request. A request
// without keys is invalid and fails when it is executed; until then, its last argument is treated
// as its key.
func streamReadKeys(args [][]byte) []int {
	for i := 1; i < len(args); i++ {
		switch parse.Keyword(args[i]) {
		case "block", "count", "claim", "maxcount", "maxsize":
			i++
		case "group":
			i += 2
		case "streams":
			if n := (len(args) - i - 1) / 2; n > 0 {
				return command.KeyPositions(i+1, n, 1)
			}
		}
	}
	return []int{len(args) - 1}
}

// streamSource is one of the streams that a request reads from.
type streamSource struct {
	key    []byte
	stream *stream
	group  *group
	after  streamID // read entries with IDs greater than this
	new    bool     // the ID was ">", which asks XREADGROUP for new entries
	// claims is true if the CLAIM option applies to this source. If a request names the same stream
	// twice, CLAIM applies only to the first occurrence, so that no entry appears in the reply
	// twice.
	claims bool
}

// open opens the request's streams and groups, and parses its IDs. On failure, it replies with an
// error and returns false.
func (r *streamRead) open(c *command.Call) (sources []streamSource, ok bool) {
	sources = make([]streamSource, len(r.keys))
	var seen map[*stream]bool
	if r.claims && len(sources) > 1 {
		seen = map[*stream]bool{}
	}
	for i, key := range r.keys {
		x := &sources[i]
		x.key = key
		x.stream = openStream(c, key)
		if x.stream == nil {
			return nil, false
		}
		if r.group != nil {
			x.group = x.stream.group(r.group)
			if x.group == nil {
				c.W.Errorf("NOGROUP", "No such key '%s' or consumer group '%s' in XREADGROUP with GROUP option",
					command.QuotedKey(key), command.Quoted(r.group))
				return nil, false
			}
		}
		if c.ReplyIfError(x.parse(idArg(c, &r.ids[i]))) {
			return nil, false
		}
		x.claims = r.claims && x.new && !seen[x.stream]
		if seen != nil && x.claims {
			seen[x.stream] = true
		}
	}
	return sources, true
}

// parse sets the position to read from, given the stream's ID argument.
func (x *streamSource) parse(id []byte) (err *resp.Error) {
	switch string(id) {
	case "$", "+": // "$" starts after the last entry, and "+" (Redis 7.4) starts at it
		if x.group != nil {
			return resp.Errf(
				"The %s ID is meaningless in the context of XREADGROUP: "+
					"you want to read the history of this consumer by specifying a proper ID, "+
					"or use the > ID to get new messages. The %[1]s ID would just return an empty result set.", id)
		}
		x.after = x.stream.last
		if id[0] == '+' && x.stream.Len() > 0 {
			x.after, _ = x.stream.lastPresent().previous()
		}
	case ">":
		if x.group == nil {
			return resp.Errf(
				"The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
		}
		x.after = x.group.last
		x.new = true
	default:
		x.after, err = parseStreamID(id, 0)
	}
	return err
}

// ready reports whether the stream has a result for the request. A read of a consumer's history
// (its pending entries) always has a result, even if the history is empty.
func (x *streamSource) ready() bool {
	return (x.group != nil && !x.new) || x.after.less(x.stream.lastPresent())
}

// doXRead executes XREAD and XREADGROUP. It never blocks; the BLOCK option is handled in wait.go.
func doXRead(c *command.Call) {
	var r streamRead
	if c.ReplyIfError(r.parse(c.Args)) {
		return
	}
	sources, ok := r.open(c)
	if !ok {
		return
	}
	if r.group == nil {
		for _, key := range r.keys {
			c.Peek(key) // Redis counts two hits or misses for each stream
		}
	} else if !r.mayDeliver(c, sources) {
		return
	}
	header := func(n int) {
		switch {
		case n == 0:
			c.W.NullArray()
		case c.W.Proto >= 3:
			c.W.Map(n)
		default:
			c.W.Array(n)
		}
	}
	collection.ReplyCounted(c.W, header, func() (n int) {
		for i := range sources {
			if r.write(c, &sources[i]) {
				n++
			}
			// Only XREAD may stop at the reply limit. XREADGROUP modifies groups, so mayDeliver has
			// checked its limit in advance.
			if r.quota.exhausted() || (r.group == nil && c.W.Exceeded()) {
				break
			}
		}
		return n
	})
}
