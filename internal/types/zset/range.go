package zset

import (
	"bytes"
	"math"
	"sort"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// rangeUnit specifies whether the bounds of a range are ranks, scores or members.
type rangeUnit uint8

const (
	byRank rangeUnit = iota
	byScore
	byMember // lexicographical; meant for sets whose scores are all equal
)

// sortedRange is a parsed range of a sorted set, along with the options of ZRANGE and its variants.
// A range by rank uses first and last, and other ranges use low and high.
type sortedRange struct {
	unit          rangeUnit
	reverse       bool // rank and return members starting from the highest score
	first, last   int64
	low, high     bound
	offset, limit int64 // the LIMIT option; a negative limit means no limit
	withScores    bool
	flexible      bool // options may set unit and reverse, as in ZRANGE
}

// bound is one end of a range by score or by member.
type bound struct {
	score     float64
	member    []byte
	infinite  int8 // -1 is below all members, and 1 is above all members
	exclusive bool // the bound was prefixed with "("
}

var (
	errScoreRange  = resp.Err("min or max is not a float")
	errMemberRange = resp.Err("min or max not valid string range item")
	errRankLimit   = resp.Err(
		"syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
	errLexScores = resp.Err("syntax error, WITHSCORES not supported in combination with BYLEX")
)

// parse parses the two bounds of a range and the options that follow them. WITHSCORES is accepted
// only if allowScores is true.
func (r *sortedRange) parse(request [][]byte, allowScores bool) (err *resp.Error) {
	r.limit = -1
	for args := request[2:]; len(args) > 0; args = args[1:] {
		switch word := parse.Keyword(args[0]); {
		case allowScores && word == "withscores":
			r.withScores = true
		case word == "limit" && len(args) > 2:
			r.offset, r.limit, err = parse.Integers(args[1], args[2])
			if err != nil {
				return err
			}
			args = args[2:]
		case r.flexible && !r.reverse && word == "rev":
			r.reverse = true
		case r.flexible && r.unit == byRank && word == "byscore":
			r.unit = byScore
		case r.flexible && r.unit == byRank && word == "bylex":
			r.unit = byMember
		default:
			return command.ErrSyntax
		}
	}
	switch {
	case r.unit == byRank && r.limit != -1:
		return errRankLimit
	case r.unit == byMember && r.withScores:
		return errLexScores
	}
	return r.parseBounds(request[0], request[1])
}

// parseBounds parses the two bounds of the range. In a reversed range by score or by member, the
// upper bound comes first.
func (r *sortedRange) parseBounds(first, last []byte) (err *resp.Error) {
	if r.unit == byRank {
		r.first, r.last, err = parse.Integers(first, last)
		return err
	}
	if r.reverse {
		first, last = last, first
	}
	parseBound := parseScoreBound
	errInvalid := errScoreRange
	if r.unit == byMember {
		parseBound = parseMemberBound
		errInvalid = errMemberRange
	}
	var ok1, ok2 bool
	r.low, ok1 = parseBound(first)
	r.high, ok2 = parseBound(last)
	if !ok1 || !ok2 {
		return errInvalid
	}
	return nil
}

// parseScoreBound parses a score, which may be prefixed with "(" to exclude it. To match Redis, it
// is more lenient than resp.ParseDouble: it allows leading white space and treats an empty string
// as 0.
func parseScoreBound(arg []byte) (b bound, ok bool) {
	text := string(command.CString(arg, len(arg)))
	text, b.exclusive = strings.CutPrefix(text, "(")
	if text == "" {
		return b, true
	}
	text = strings.TrimLeft(text, " \t\n\v\f\r")
	score, n := resp.ScanDouble(text)
	b.score = score
	return b, n > 0 && n == len(text) && !math.IsNaN(score)
}

// parseMemberBound parses a lexicographical bound: "-", "+", or a member prefixed with "["
// (inclusive) or "(" (exclusive).
func parseMemberBound(arg []byte) (b bound, ok bool) {
	switch {
	case len(arg) == 0:
		return b, false
	case string(arg) == "-":
		return bound{infinite: -1}, true
	case string(arg) == "+":
		return bound{infinite: 1}, true
	}
	return bound{member: arg[1:], exclusive: arg[0] == '('}, arg[0] == '(' || arg[0] == '['
}

// below returns the number of members that come before the bound. A member that equals the bound is
// counted if the bound is an inclusive upper bound or an exclusive lower bound, so the results for
// the two bounds delimit the range.
func (b bound) below(z *store.Collection, unit rangeUnit, upper bool) int {
	switch {
	case b.infinite < 0:
		return 0
	case b.infinite > 0:
		return z.Len()
	case unit == byScore:
		return z.BelowScore(b.score, b.exclusive != upper)
	case z.Len() == 0 || z.At(0).Score == z.At(z.Len()-1).Score:
		return z.BelowKey(b.member, b.exclusive != upper)
	}
	// Redis leaves the result unspecified if the scores differ. In practice, it returns the
	// expected members as long as score order and lexicographical order agree, and applications
	// rely on this.
	return sort.Search(z.Len(), func(i int) bool {
		order := bytes.Compare(z.At(i).Key, b.member)
		return order > 0 || (order == 0 && b.exclusive == upper)
	})
}

// positions returns the positions [from, to) that the range selects in z, after applying LIMIT.
func (r *sortedRange) positions(z *store.Collection) (from, to int) {
	if r.unit == byRank {
		from, to = collection.Bounds(r.first, r.last, z.Len())
		if r.reverse {
			from, to = z.Len()-to, z.Len()-from
		}
		return from, to
	}
	from = r.low.below(z, r.unit, false)
	to = max(from, r.high.below(z, r.unit, true))
	// Start by assuming that the offset skips the whole range.
	skip := to - from
	count := 0
	if r.offset >= 0 && r.offset < int64(skip) { // as in Redis, a negative offset selects nothing
		count = skip - int(r.offset)
		skip = int(r.offset)
	}
	if r.limit >= 0 {
		count = int(min(r.limit, int64(count)))
	}
	if r.reverse {
		return to - skip - count, to - skip
	}
	return from + skip, from + skip + count
}
