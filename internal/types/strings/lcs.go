package strings

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// lcsOptions holds the options of LCS, which finds the longest common subsequence of two strings.
type lcsOptions struct {
	wantLength, wantRanges, withMatchLen bool
	minMatchLen                          int64 // MINMATCHLEN: minimum length of a range in the reply
}

func (o *lcsOptions) parse(args [][]byte) (err *resp.Error) {
	for i := 0; i < len(args); i++ {
		switch word := parse.Keyword(args[i]); {
		case word == "idx":
			o.wantRanges = true
		case word == "len":
			o.wantLength = true
		case word == "withmatchlen":
			o.withMatchLen = true
		case word == "minmatchlen" && i+1 < len(args):
			i++
			o.minMatchLen, err = parse.Integer(args[i])
			if err != nil {
				return err
			}
		default:
			return command.ErrSyntax
		}
	}
	if o.wantLength && o.wantRanges {
		return resp.Err("If you want both the length and indexes, please just use IDX.")
	}
	return nil
}

// doLCS executes LCS. It replies with the subsequence itself, with its length (LEN), or with the
// ranges at which it occurs in both strings (IDX). A missing key is treated as an empty string.
func doLCS(c *command.Call) {
	var texts [2][]byte
	for i := range texts {
		if e := c.Entry(c.Args[1+i]); e != nil {
			if e.Kind != command.KindString {
				c.W.Errf("The specified keys must contain string values")
				return
			}
			texts[i] = e.Value
		}
	}
	var o lcsOptions
	if c.ReplyIfError(o.parse(c.Args[3:])) {
		return
	}
	a := texts[0]
	b := texts[1]
	// Redis imposes this limit to bound its memory usage. Here, it bounds the running time.
	if int64(len(a)+1)*int64(len(b)+1) > command.MaxValueBytes/4 {
		c.W.Errf("Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len")
		return
	}
	cells := len(a) * len(b)
	// The scratch memory is one bit per cell for shortenA, plus one row of 4-byte lengths.
	if !c.MayWork((cells+len(a)+len(b))/command.BytesPerStep) || !c.MayBorrow(cells/8+4*len(b)) {
		return
	}
	table := newLCSTable(a, b)
	switch {
	case o.wantLength:
		c.W.Count(table.length)
	case o.wantRanges:
		o.write(c.W, table.ranges(), table.length)
	default:
		common := make([]byte, table.length)
		// The ranges run from last to first, so fill the result from its end.
		at := table.length
		for _, r := range table.ranges() {
			at -= r.n
			copy(common[at:], a[r.a:r.a+r.n])
		}
		c.W.Bulk(common)
	}
}

// write writes the reply for the IDX option, omitting ranges shorter than MINMATCHLEN.
func (o *lcsOptions) write(w *resp.Writer, ranges []lcsRange, length int) {
	shown := slices.DeleteFunc(ranges, func(r lcsRange) bool { return int64(r.n) < o.minMatchLen })
	w.Pairs("matches", func() {
		w.Array(len(shown))
		for _, r := range shown {
			match := []any{func() { w.List(r.a, r.a+r.n-1) }, func() { w.List(r.b, r.b+r.n-1) }}
			if o.withMatchLen {
				match = append(match, r.n)
			}
			w.List(match...)
		}
	}, "len", length)
}

// lcsTable is the result of the standard dynamic programming algorithm (Wagner and Fischer, 1974).
// Let L(i, j) be the LCS length of a[:i] and b[:j]. If the last bytes of the two prefixes match,
// L(i, j) is L(i-1, j-1) + 1. Otherwise it is the larger of L(i-1, j) and L(i, j-1).
//
// To save memory, the table does not store L. Backtracking needs only one bit per pair of prefixes,
// in shortenA, which is set if the last bytes differ and dropping a byte from a gives the longer
// subsequence.
type lcsTable struct {
	a, b     []byte
	length   int
	shortenA []uint64
}

func newLCSTable(a, b []byte) *lcsTable {
	t := &lcsTable{a: a, b: b, shortenA: make([]uint64, (len(a)*len(b)+63)/64)}
	row := make([]uint32, len(b)+1) // LCS lengths for the current prefix of a
	bit := 0
	for _, x := range a {
		diagonal := uint32(0)
		for j, y := range b {
			// The row is updated in place. row[j+1] still holds the length for the previous prefix
			// of a, row[j] is already updated, and diagonal is the old value of row[j].
			above := row[j+1]
			switch {
			case x == y:
				row[j+1] = diagonal + 1
			case above > row[j]:
				t.shortenA[bit>>6] |= 1 << (bit & 63)
			default:
				row[j+1] = row[j]
			}
			diagonal = above
			bit++
		}
	}
	t.length = int(row[len(b)])
	return t
}

// lcsRange is a run of n matching bytes that starts at offset a in the first string and at offset b
// in the second.
type lcsRange struct{ a, b, n int }

// ranges returns the contiguous runs that make up the longest common subsequence, from last to
// first. For "ohmytext" and "mynewtext", they are {a: 4, b: 5, n: 4} for "text" and {a: 2, b: 0, n:
// 2} for "my".
func (t *lcsTable) ranges() (all []lcsRange) {
	open := false // whether the latest range can still be extended
	for i, j := len(t.a), len(t.b); i > 0 && j > 0; {
		if t.a[i-1] == t.b[j-1] {
			i, j = i-1, j-1
			if !open {
				all = append(all, lcsRange{})
			}
			last := &all[len(all)-1]
			*last = lcsRange{a: i, b: j, n: last.n + 1}
			open = true
			continue
		}
		open = false
		if bit := (i-1)*len(t.b) + j - 1; t.shortenA[bit>>6]>>(bit&63)&1 != 0 {
			i--
		} else {
			j--
		}
	}
	return all
}
