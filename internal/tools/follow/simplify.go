package follow

import (
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// simplify removes options that have no effect on the result of a logged command, and that VegaDB
// would refuse.
func (r *request) simplify() {
	switch {
	case r.is("set"):
		r.dropCondition()
	case r.is("xadd"), r.is("xtrim"):
		r.dropStreamOptions()
	case r.is("xcfgset"), r.is("xidmprecord"): // they only concern the option IDMP
		r.replace([]byte("PING"))
	case r.is("function") && len(r.args) == 3 && resp.EqualFold(r.args[1], "load"):
		r.replace(r.args[0], r.args[1], []byte("REPLACE"), r.args[2])
	}
}

func (r *request) replace(args ...[]byte) {
	var w resp.Writer
	w.Array(len(args))
	for _, arg := range args {
		w.Bulk(arg)
	}
	r.args, r.raw = args, w.Buf
}

// drop removes n arguments, beginning with the index i.
func (r *request) drop(i, n int) {
	r.replace(slices.Concat(r.args[:i], r.args[min(i+n, len(r.args)):])...)
}

// dropCondition removes a comparison from SET. A server logs the command only if it was true.
func (r *request) dropCondition() {
	for i := 3; i+1 < len(r.args); i++ {
		for _, name := range [...]string{"ifeq", "ifne", "ifdeq", "ifdne"} {
			if resp.EqualFold(r.args[i], name) {
				r.drop(i, 2)
				return
			}
		}
	}
}

// dropStreamOptions removes LIMIT and IDMP from XADD and XTRIM, and sets r.inexact.
//
// Servers log "MAXLEN ~ 5 LIMIT 10" as "MAXLEN = 7 LIMIT 10". Replicas ignore this limit, but a
// client may not send it. Redis 8.8 logs an XADD that IDMP has recognized as a repetition, too:
// only that one still has * as its ID.
func (r *request) dropStreamOptions() {
	var byID, references, idempotent bool
	for i := 2; i < len(r.args); i++ {
		option := strings.ToLower(string(r.args[i]))
		switch option {
		case "nomkstream", "keepref":
		case "delref", "acked":
			references = true
		case "maxlen", "minid":
			i++
			if i < len(r.args) && string(r.args[i]) == "=" {
				byID = option == "minid"
				i++
			}
		case "limit", "idmpauto":
			idempotent = idempotent || option != "limit"
			r.drop(i, 2)
			i--
		case "idmp":
			idempotent = true
			r.drop(i, 3)
			i--
		default: // the ID; fields follow
			if idempotent && option == "*" {
				r.replace([]byte("PING"))
			}
			return
		}
		r.inexact = byID && references
	}
}

// The scripts of emulate.
const (
	// ARGV: group, mode, RETRYCOUNT or '', FORCE or '', IDs. A released entry gets the consumer with
	// the empty name, as in a snapshot (package rdb).
	releaseScript = `for i = 5, #ARGV do
  local pending = redis.call('XPENDING', KEYS[1], ARGV[1], ARGV[i], ARGV[i], 1)[1]
  if pending or ARGV[4] ~= '' then
    local count = pending and pending[4] or 0
    if ARGV[2] == 'silent' then count = math.max(count - 1, 0) end
    count = (ARGV[2] == 'fatal' or count >= 2^63) and '9223372036854775807' or string.format('%.0f', count)
    if ARGV[3] ~= '' then count = ARGV[3] end
    redis.call('XCLAIM', KEYS[1], ARGV[1], '', 0, ARGV[i], 'TIME', 0, 'RETRYCOUNT', count, 'FORCE', 'JUSTID')
  end
end`
	// ARGV: time, GT or LT, fields.
	expireScript = `for i = 3, #ARGV do
  if redis.call('HPEXPIRETIME', KEYS[1], 'FIELDS', 1, ARGV[i])[1] > 0 then
    redis.call('HPEXPIREAT', KEYS[1], ARGV[1], ARGV[2], 'FIELDS', 1, ARGV[i])
  end
end`
	// KEYS: destination, sources. ARGV: number of sources that must have a member, weights.
	countScript = `local order, score, found = {}, {}, {}
for i = 2, #KEYS do
  for _, member in ipairs(redis.call('ZUNION', 1, KEYS[i])) do
    if not found[member] then order[#order + 1] = member end
    found[member] = (found[member] or 0) + 1
    score[member] = (score[member] or 0) + tonumber(ARGV[i] or 1)
  end
end
redis.call('DEL', KEYS[1])
for _, member in ipairs(order) do
  if found[member] >= tonumber(ARGV[1]) then
    redis.call('ZADD', KEYS[1], string.format('%.17g', score[member]), member)
  end
end`
)

// emulate returns a script for a logged command of Redis 8.8 or Valkey 9 that VegaDB does not have,
// and any other command as it is. A Replay needs that, because it cannot fetch keys.
func emulate(args [][]byte) [][]byte {
	q := request{args: args}
	word := func(i int) string {
		if i >= len(args) {
			return ""
		}
		return strings.ToLower(string(args[i]))
	}
	switch {
	case q.is("xnack") && word(4) == "ids":
		ids, options := counted(args[5:])
		var count, force []byte
		for i, option := range options {
			if resp.EqualFold(option, "force") {
				force = option
			}
			if i > 0 && resp.EqualFold(options[i-1], "retrycount") {
				count = option
			}
		}
		if ids != nil {
			return eval(releaseScript, args[1:2], append([][]byte{args[2], []byte(word(3)), count, force}, ids...))
		}
	case q.is("hpexpireat") && word(5) == "fields" && (word(3) == "xx" || word(4) == "xx"):
		other := args[3]
		if word(3) == "xx" {
			other = args[4]
		}
		if fields, _ := counted(args[6:]); fields != nil {
			return eval(expireScript, args[1:2], append([][]byte{args[2], other}, fields...))
		}
	case (q.is("zunionstore") || q.is("zinterstore")) && len(args) > 2:
		return emulateCount(&q)
	}
	return args
}

// emulateCount handles AGGREGATE COUNT: a score is the sum of the weights of the sets with the member.
func emulateCount(q *request) [][]byte {
	sources, options := counted(q.args[2:])
	find := func(name string) int {
		return slices.IndexFunc(options, func(option []byte) bool { return resp.EqualFold(option, name) })
	}
	if find("count") < 0 {
		return q.args
	}
	argv := [][]byte{[]byte("1")}
	if q.is("zinterstore") {
		argv[0] = q.args[2]
	}
	if at := find("weights") + 1; at > 0 {
		argv = append(argv, options[at:min(at+len(sources), len(options))]...)
	}
	return eval(countScript, slices.Concat(q.args[1:2], sources), argv)
}

// counted splits "2 a b c" into a b and c. It returns nil if the number is wrong.
func counted(args [][]byte) (list, rest [][]byte) {
	if len(args) == 0 {
		return nil, nil
	}
	n, ok := resp.ParseInt(args[0])
	if !ok || n < 1 || n >= int64(len(args)) {
		return nil, nil
	}
	return args[1 : 1+n], args[1+n:]
}

func eval(script string, keys, argv [][]byte) [][]byte {
	head := [][]byte{[]byte("EVAL"), []byte(script), []byte(strconv.Itoa(len(keys)))}
	return slices.Concat(head, keys, argv)
}
