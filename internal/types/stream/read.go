package stream

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

func doXRange(c *command.Call) { xrange(c, c.Args[2], c.Args[3], false) }

func doXRevRange(c *command.Call) { xrange(c, c.Args[3], c.Args[2], true) }

func xrange(c *command.Call, first, last []byte, backwards bool) {
	from, to, err := parseStreamRange(first, last)
	if c.ReplyIfError(err) {
		return
	}
	count := int64(-1)
	for i := 4; i < len(c.Args); i += 2 {
		if i+1 == len(c.Args) || !resp.EqualFold(c.Args[i], "count") {
			c.W.Error(command.ErrSyntax)
			return
		}
		var ok bool
		if count, ok = parse.Int(c, c.Args[i+1]); !ok {
			return
		}
		count = max(count, 0)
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

// streamRead is an XREAD or XREADGROUP. Example: XREAD COUNT 10 BLOCK 5000 STREAMS a b 5-1 $.
type streamRead struct {
	group, consumer []byte // XREADGROUP
	noAck           bool
	count           int64  // entries of each stream; -1: all
	block           []byte // the number after BLOCK: ms to wait for new entries; nil: do not wait
	keys, ids       [][]byte

	claims bool  // CLAIM: pending entries come before the new ones
	idle   int64 // if they were delivered so many ms ago
	quota  quota
}

// parse parses a request. It does not check the IDs.
func (r *streamRead) parse(args [][]byte) *resp.Error {
	name := "xread"
	isGroup := len(args[0]) == len("xreadgroup")
	if isGroup {
		name = "xreadgroup"
	}
	r.count = -1
	r.quota = noQuota
	for i := 1; i < len(args) && r.keys == nil; i++ {
		more := len(args) - i - 1
		switch word := args[i]; {
		case resp.EqualFold(word, "block") && more > 0:
			i++
			r.block = args[i]
			if ms, ok := resp.ParseInt(r.block); !ok {
				return resp.Err("timeout is not an integer or out of range")
			} else if ms < 0 {
				return resp.Err("timeout is negative")
			}
		case resp.EqualFold(word, "count") && more > 0:
			i++
			var ok bool
			r.count, ok = resp.ParseInt(args[i])
			if !ok {
				return command.ErrNotInteger
			}
			if r.count <= 0 {
				r.count = -1
			}
		case resp.EqualFold(word, "streams") && more > 0:
			if more%2 != 0 {
				symbols := ", '+', or '$'"
				if isGroup {
					symbols = " or '>'"
				}
				return resp.Errf(
					"Unbalanced '%s' list of streams: for each stream key an ID%s must be specified.",
					name, symbols)
			}
			r.keys = args[i+1:][:more/2]
			r.ids = args[i+1+more/2:]
		case resp.EqualFold(word, "group") && more >= 2 && isGroup:
			r.group = args[i+1]
			r.consumer = args[i+2]
			i += 2
		case resp.EqualFold(word, "noack") && isGroup:
			r.noAck = true
		case resp.EqualFold(word, "group") && more >= 2:
			return resp.Err("The GROUP option is only supported by XREADGROUP. You called XREAD instead.")
		case resp.EqualFold(word, "noack"):
			return resp.Err("The NOACK option is only supported by XREADGROUP. You called XREAD instead.")
		case more > 0:
			i++
			if err := r.parseRecent(word, args[i], isGroup); err != nil {
				return err
			}
		default:
			return command.ErrSyntax
		}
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

// parseRecent parses an option of Redis 8.4 and later with its number.
func (r *streamRead) parseRecent(word, number []byte, isGroup bool) *resp.Error {
	n, ok := resp.ParseInt(number)
	switch isClaim := resp.EqualFold(word, "claim"); {
	case isClaim && !isGroup:
		return resp.Err("The CLAIM option is only supported by XREADGROUP. You called XREAD instead.")
	case isClaim && !ok:
		return resp.Err("min-idle-time is not an integer or out of range")
	case isClaim && n < 0:
		return resp.Err("min-idle-time must be a positive integer")
	case isClaim:
		r.claims = true
		r.idle = n
	case !isQuota(word):
		return command.ErrSyntax
	case !ok:
		return command.ErrNotInteger
	case n < 1:
		return resp.Errf("%s must be a positive integer", bytes.ToUpper(word))
	case resp.EqualFold(word, "maxcount"):
		r.quota.entries = n
		r.quota.given = true
	default:
		r.quota.bytes = n
		r.quota.given = true
	}
	return nil
}

func isQuota(word []byte) bool {
	return resp.EqualFold(word, "maxcount") || resp.EqualFold(word, "maxsize")
}

// streamReadKeys finds the keys of XREAD and XREADGROUP. If it finds none, the last argument counts
// as one: the request is an error.
func streamReadKeys(args [][]byte) []int {
	for i := 1; i < len(args); i++ {
		switch word := args[i]; {
		case resp.EqualFold(word, "block"), resp.EqualFold(word, "count"), resp.EqualFold(word, "claim"), isQuota(word):
			i++
		case resp.EqualFold(word, "group"):
			i += 2
		case resp.EqualFold(word, "streams"):
			places := make([]int, 0, 1)
			for n := range (len(args) - i - 1) / 2 {
				places = append(places, i+1+n)
			}
			if len(places) > 0 {
				return places
			}
		}
	}
	return []int{len(args) - 1}
}

// streamSource is one of the streams of a request.
type streamSource struct {
	key    []byte
	stream *stream
	group  *group
	after  streamID // read the entries after it
	new    bool     // XREADGROUP with the ID >
	// claims says that CLAIM applies. If a request names a stream twice, it applies only the first
	// time, so that no entry is in the reply twice.
	claims bool
}

// open finds the streams and groups of a request, and checks the IDs. If something is wrong, it
// replies with an error and returns false.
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
		if err := x.parse(r.ids[i]); err != nil {
			c.W.Error(err)
			return nil, false
		}
		x.claims = r.claims && x.new && !seen[x.stream]
		if seen != nil && x.claims {
			seen[x.stream] = true
		}
	}
	return sources, true
}

func (x *streamSource) parse(id []byte) (err *resp.Error) {
	switch string(id) {
	case "$", "+": // after the last entry; the last entry, since Redis 7.4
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

// ready reports whether the stream has something for the request. A consumer always gets its
// history, even if it is empty.
func (x *streamSource) ready() bool {
	return (x.group != nil && !x.new) || x.after.less(x.stream.lastPresent())
}

func doXRead(c *command.Call) {
	var r streamRead
	err := r.parse(c.Args)
	if c.ReplyIfError(err) {
		return
	}
	sources, ok := r.open(c)
	if !ok {
		return
	}
	if r.group != nil && !r.mayDeliver(c, sources) {
		return
	}
	for i := 0; r.group == nil && i < len(r.keys); i++ {
		c.Peek(r.keys[i]) // Redis counts two hits or misses for each stream
	}
	collection.ReplyCounted(c.W, func(n int) {
		switch {
		case n == 0:
			c.W.NullArray()
		case c.W.Proto >= 3:
			c.W.Map(n)
		default:
			c.W.Array(n)
		}
	}, func() (n int) {
		for i := range sources {
			if r.write(c, &sources[i]) {
				n++
			}
			if r.quota.spent() || (r.group == nil && c.W.Exceeded()) {
				break
			}
		}
		return n
	})
}
