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

// rangeUnit is the meaning of the first and last argument of a range in a sorted set.
type rangeUnit uint8

const (
	byRank rangeUnit = iota
	byScore
	byMember // in a sorted set in which all scores are equal
)

// sortedRange is a range of a sorted set with the options of ZRANGE and its relatives.
type sortedRange struct {
	unit          rangeUnit
	reverse       bool // ranks count from the highest score, and the reply begins with it
	first, last   int64
	low, high     border
	offset, limit int64 // LIMIT: how many members are skipped, and the most after them; negative: all
	withScores    bool
	chooses       bool // options can set unit and reverse, as in ZRANGE and ZRANGESTORE
}

// border is an end of a range by score or by member.
type border struct {
	score    float64
	member   []byte
	infinite int8 // -1: before all members; 1: after them
	open     bool // without score or member itself
}

var (
	errScoreRange  = resp.Err("min or max is not a float")
	errMemberRange = resp.Err("min or max not valid string range item")
	errRankLimit   = resp.Err(
		"syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
	errLexScores = resp.Err("syntax error, WITHSCORES not supported in combination with BYLEX")
)

// parse reads the two ends of a range and the options after them. scores allows WITHSCORES.
func (r *sortedRange) parse(request [][]byte, scores bool) (err *resp.Error) {
	r.limit = -1
	for args := request[2:]; len(args) > 0; args = args[1:] {
		switch word := parse.Keyword(args[0]); {
		case scores && word == "withscores":
			r.withScores = true
		case word == "limit" && len(args) > 2:
			r.offset, r.limit, err = parse.Integers(args[1], args[2])
			if err != nil {
				return err
			}
			args = args[2:]
		case r.chooses && !r.reverse && word == "rev":
			r.reverse = true
		case r.chooses && r.unit == byRank && word == "byscore":
			r.unit = byScore
		case r.chooses && r.unit == byRank && word == "bylex":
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
	return r.borders(request[0], request[1])
}

// borders reads the first and the last argument of the range. In the reverse direction, ranges by
// score and by member begin with the higher one.
func (r *sortedRange) borders(first, last []byte) (err *resp.Error) {
	if r.unit == byRank {
		r.first, r.last, err = parse.Integers(first, last)
		return err
	}
	if r.reverse {
		first, last = last, first
	}
	parseBorder := parseScoreBorder
	fault := errScoreRange
	if r.unit == byMember {
		parseBorder = parseMemberBorder
		fault = errMemberRange
	}
	var ok1, ok2 bool
	r.low, ok1 = parseBorder(first)
	r.high, ok2 = parseBorder(last)
	if !ok1 || !ok2 {
		return fault
	}
	return nil
}

// parseScoreBorder is more tolerant than resp.ParseDouble, as in Redis: white space may come first,
// and nothing is 0.
func parseScoreBorder(arg []byte) (b border, ok bool) {
	text := string(command.CString(arg, len(arg)))
	text, b.open = strings.CutPrefix(text, "(")
	if text == "" {
		return b, true
	}
	text = strings.TrimLeft(text, " \t\n\v\f\r")
	score, n := resp.ScanDouble(text)
	b.score = score
	return b, n > 0 && n == len(text) && !math.IsNaN(score)
}

func parseMemberBorder(arg []byte) (b border, ok bool) {
	switch {
	case len(arg) == 0:
		return b, false
	case string(arg) == "-":
		return border{infinite: -1}, true
	case string(arg) == "+":
		return border{infinite: 1}, true
	}
	return border{member: arg[1:], open: arg[0] == '('}, arg[0] == '(' || arg[0] == '['
}

// below returns the number of members before the border: those of the range are before its upper
// border, but not before its lower one.
func (b border) below(z *store.Collection, unit rangeUnit, upper bool) int {
	switch {
	case b.infinite < 0:
		return 0
	case b.infinite > 0:
		return z.Len()
	case unit == byScore:
		return z.BelowScore(b.score, b.open != upper)
	case z.Len() == 0 || z.At(0).Score == z.At(z.Len()-1).Score:
		return z.BelowKey(b.member, b.open != upper)
	}
	// Redis defines no result for different scores. But it finds the members if both orders agree,
	// and programs rely on that.
	return sort.Search(z.Len(), func(i int) bool {
		order := bytes.Compare(z.At(i).Key, b.member)
		return order > 0 || (order == 0 && b.open == upper)
	})
}

// in returns the places from … to-1 of the range in a sorted set.
func (r *sortedRange) in(z *store.Collection) (from, to int) {
	if r.unit == byRank {
		from, to = collection.Places(r.first, r.last, z.Len())
		if r.reverse {
			from, to = z.Len()-to, z.Len()-from
		}
		return from, to
	}
	from = r.low.below(z, r.unit, false)
	to = max(from, r.high.below(z, r.unit, true))
	skip := to - from
	count := 0
	if r.offset >= 0 && r.offset < int64(skip) { // Redis skips all for a negative offset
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
