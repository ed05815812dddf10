package command

import (
	"strconv"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// What the commands on hashes, sets and sorted sets have in common.

func oneIf(v bool) int64 {
	if v {
		return 1
	}
	return 0
}

// counted writes an array, set or map whose size is known only after its elements: body writes them and returns their number,
// and header writes the beginning.
func counted(w *resp.Writer, header func(n int), body func() (n int)) {
	start := len(w.Buf)
	n := body()
	end := len(w.Buf)
	header(n)
	var room [64]byte
	size := copy(room[:], w.Buf[end:])
	copy(w.Buf[start+size:], w.Buf[start:end])
	copy(w.Buf[start:], room[:size])
}

// remove executes SREM, HDEL and ZREM. s is nil if the key holds another type.
func (c *Call) remove(s *store.Collection) {
	if s == nil {
		return
	}
	removed := int64(0)
	for _, key := range c.Args[2:] {
		if s.Delete(key) {
			removed++
		}
	}
	c.W.Int(removed)
}

// living returns how many elements have not expired, and a function that returns one of them by its number.
func (c *Call) living(s *store.Collection) (size int, at func(i int) store.Element) {
	if s.Expired(c.Now) == 0 {
		return s.Len(), s.At
	}
	c.worked(s.Len())
	var places []int
	for i, e := range s.From(0) {
		if !Expired(e.ExpireAt, c.Now) {
			places = append(places, i)
		}
	}
	return len(places), func(i int) store.Element { return s.At(places[i]) }
}

// maxRepeated limits the reply to a negative count, in bytes: it may return the same elements any number of times.
const maxRepeated = 64 << 20

// randomElements writes an array with count random elements, or with all if there are no more. If count is negative, it writes -count of
// them, and an element may be written several times. write writes an element: one value, or two if pairs is set. Pairs are arrays in
// RESP3.
func (c *Call) randomElements(s *store.Collection, count int64, pairs bool, write func(store.Element)) {
	if count <= -unlockAt || count >= unlockAt { // a reply may have millions of elements, even those of a small collection
		c.detach(unlockAt)
	}
	size, at := c.living(s)
	start := len(c.W.Buf)
	header := func(n int) {
		if pairs && c.W.Proto < 3 {
			n *= 2
		}
		c.W.Array(n)
	}
	add := func(e store.Element) {
		if pairs && c.W.Proto >= 3 {
			c.W.Array(2)
		}
		write(e)
	}
	switch {
	case size == 0:
		c.W.Array(0)
	case count < 0:
		for header(int(-count)); count < 0; count++ {
			add(at(c.Random(size)))
			if !c.mayWork(1) || c.W.Exceeded() {
				return
			}
			if len(c.W.Buf)-start > maxRepeated {
				c.W.Buf = c.W.Buf[:start]
				c.W.Error(errOutOfRange)
				return
			}
		}
	case count >= int64(size):
		header(size)
		for i := range size {
			add(at(i))
		}
	case c.mayBorrow(int(count) * elementOverhead):
		header(int(count))
		c.sample(size, int(count), func(i int) { add(at(i)) })
	}
}

// sample calls each for count different numbers below n, which are all equally likely. This is Floyd's algorithm (Bentley and Floyd, A
// Sample of Brilliance, 1987): it needs no memory for the others.
func (c *Call) sample(n, count int, each func(i int)) {
	chosen := make(map[int]struct{}, count)
	for last := n - count; last < n; last++ {
		i := c.Random(last + 1)
		if _, again := chosen[i]; again {
			i = last
		}
		chosen[i] = struct{}{}
		each(i)
	}
}

// maxScanCount limits the work of one SSCAN, HSCAN or ZSCAN, even if COUNT is higher.
const maxScanCount = 10_000

// scanElements executes SSCAN, HSCAN and ZSCAN.
func (c *Call) scanElements(kind uint8) {
	cursor, bad := strconv.ParseUint(string(c.Args[2]), 10, 64)
	if bad != nil {
		c.W.Errorf("ERR", "invalid cursor")
		return
	}
	s := c.Open(c.Args[1], kind)
	if s == nil {
		return
	}
	o := scanOptions{count: 10, values: kind != store.KindSet}
	if s.Len() > 0 { // Redis ignores all options if the key is absent
		if err := o.parse(c.Args[3:], kind); err != nil {
			c.W.Error(err)
			return
		}
	}
	c.W.Array(2)
	writeCursor := func(int) { c.W.BulkString(strconv.FormatUint(cursor, 10)) }
	counted(c.W, writeCursor, func() int { // the cursor comes first, and is known last
		counted(c.W, c.W.Array, func() (n int) {
			cursor = s.Scan(cursor, o.count, func(e store.Element) {
				c.worked(stepsOf(len(e.Key)))
				if !Expired(e.ExpireAt, c.Now) && o.pattern.Match(e.Key) {
					n += o.write(c.W, e, kind)
				}
			})
			return n
		})
		return 1
	})
}

type scanOptions struct {
	count   int
	pattern *Pattern
	values  bool // with the values of fields, or scores of members
}

func (o *scanOptions) parse(args [][]byte, kind uint8) (err *resp.Error) {
	for len(args) > 0 {
		noValues, noScores := resp.EqualFold(args[0], "novalues"), resp.EqualFold(args[0], "noscores")
		switch {
		case noValues && kind != store.KindHash:
			return resp.Errorf("ERR", "NOVALUES option can only be used in HSCAN")
		case noScores && kind != store.KindSorted:
			return resp.Errorf("ERR", "NOSCORES option can only be used in ZSCAN")
		case noValues, noScores:
			o.values, args = false, args[1:]
			continue
		case len(args) < 2:
			return errSyntax
		}
		switch {
		case resp.EqualFold(args[0], "count"):
			n, ok := resp.ParseInt(args[1])
			if !ok {
				return errNotInteger
			}
			if n < 1 {
				return errSyntax
			}
			o.count = int(min(n, maxScanCount))
		case resp.EqualFold(args[0], "match"):
			if o.pattern, err = CompilePattern(args[1]); err != nil {
				return err
			}
		default:
			return errSyntax
		}
		args = args[2:]
	}
	return nil
}

// write writes an element and returns the number of its values.
func (o *scanOptions) write(w *resp.Writer, e store.Element, kind uint8) int {
	w.Bulk(e.Key)
	if !o.values {
		return 1
	}
	if kind == store.KindSorted {
		var room [32]byte
		w.Bulk(resp.AppendDouble(room[:0], e.Score)) // a string in RESP3, too
	} else {
		w.Bulk(e.Value)
	}
	return 2
}
