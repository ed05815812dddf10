package command

import (
	"errors"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

func dumpCommands() []*Spec {
	specs := []*Spec{
		{
			Name: "dump", Arity: 2, Flags: FlagReadOnly, KeyFlags: "RO access",
			Since: "2.6.0", Complexity: "O(N), N being the size of the value", Syntax: "key",
			Summary: "Returns a value in the format of Redis's snapshots, for RESTORE.",
			Do:      doDump,
		},
		{
			Name: "restore", Arity: -4, Flags: FlagWrite | FlagDenyOOM, KeyFlags: "OW update",
			Since: "2.6.0", Complexity: "O(N*log(N)), N being the number of elements",
			Syntax:  "key ttl:integer serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency:integer]",
			Summary: "Creates a key from a value that DUMP has returned, also of Redis or Valkey.",
			Do:      doRestore,
		},
	}
	for _, s := range specs {
		s.Group = "generic"
	}
	return specs
}

// typeOfKind is the type in Redis's format of each kind.
var typeOfKind = [...]rdb.Type{
	store.KindString: rdb.String, store.KindHash: rdb.Hash, store.KindSet: rdb.Set, store.KindSorted: rdb.Sorted, store.KindList: rdb.List, store.KindStream: rdb.StreamType,
}

// kindOfType is the opposite of typeOfKind.
var kindOfType = [...]uint8{
	rdb.String: store.KindString, rdb.Hash: store.KindHash, rdb.Set: store.KindSet, rdb.Sorted: store.KindSorted, rdb.List: store.KindList, rdb.StreamType: store.KindStream,
}

func doDump(c *Call) {
	e := c.Entry(c.Args[1])
	if e == nil {
		c.W.Null()
		return
	}
	size := 0
	eachSize(e, func(bytes int) bool {
		size += bytes
		return true
	})
	if c.mayWork(stepsOf(size)) && c.mayBorrow(2*size) { // the elements, and the payload
		c.W.Bulk(Dump(e))
	}
}

// Dump returns the value of an entry as the command DUMP does.
func Dump(e *store.Entry) []byte {
	v := rdb.Value{Type: typeOfKind[e.Kind]}
	var l store.Collection
	if e.Kind != store.KindString {
		l.View(e)
	}
	switch e.Kind {
	case store.KindString:
		v.Text = e.Value
	case store.KindStream:
		v.Stream = streamOf(&l).dump()
	default:
		v.Elements = make([]rdb.Element, 0, l.Len())
		for _, e := range l.From(0) {
			v.Elements = append(v.Elements, rdb.Element{Key: e.Key, Value: e.Value, Score: e.Score, ExpireAt: e.ExpireAt})
		}
	}
	return rdb.Dump(&v)
}

var (
	errBusyKey    = &resp.Error{Code: "BUSYKEY", Text: "Target key name already exists."}
	errBadPayload = &resp.Error{Code: "ERR", Text: "DUMP payload version or checksum are wrong"}
	errBadData    = &resp.Error{Code: "ERR", Text: "Bad data format"}
)

// AppendRestore appends an op that creates a key from a payload of DUMP, as RESTORE does. at is when it expires, in unix ms; 0: never.
func AppendRestore(dst, key, payload []byte, at int64, replace bool) []byte {
	args := [...][]byte{[]byte("RESTORE"), key, strconv.AppendInt(nil, at, 10), payload, []byte("ABSTTL"), []byte("REPLACE")}
	n := len(args)
	if !replace {
		n--
	}
	return AppendCall(dst, args[:n])
}

func doRestore(c *Call) {
	key, payload := c.Args[1], c.Args[3]
	replace, absolute := false, false
	for args := c.Args[4:]; len(args) > 0; args = args[1:] {
		switch {
		case resp.EqualFold(args[0], "replace"):
			replace = true
		case resp.EqualFold(args[0], "absttl"):
			absolute = true
		case (resp.EqualFold(args[0], "idletime") || resp.EqualFold(args[0], "freq")) && len(args) > 1: // for eviction, which does not need them
			if n, ok := resp.ParseInt(args[1]); !ok || n < 0 {
				c.W.Errorf("ERR", "Invalid %s value, must be >= 0", args[0])
				return
			}
			args = args[1:]
		default:
			c.W.Error(errSyntax)
			return
		}
	}
	at, ok := resp.ParseInt(c.Args[2])
	switch {
	case !ok:
		c.W.Error(errNotInteger)
		return
	case at < 0:
		c.W.Errorf("ERR", "Invalid TTL value, must be >= 0")
		return
	case !replace && c.Entry(key) != nil:
		c.W.Error(errBusyKey)
		return
	case at > 0 && !absolute:
		at += c.Now
	}
	v, err := c.restorer.RestoreAtMost(payload, c.mostParts())
	var unsupported rdb.UnsupportedError
	switch {
	case errors.Is(err, rdb.ErrTooManyParts):
		c.refusal = ErrBufferLimit
	case errors.Is(err, rdb.ErrChecksum):
		c.W.Error(errBadPayload)
	case errors.As(err, &unsupported):
		c.W.Errorf("ERR", "Bad data format: %v", err)
	case err != nil:
		c.W.Error(errBadData)
	case Expired(at, c.Now):
		c.Delete(key)
		c.W.OK()
	case c.mayGrow(bytesOfValue(v)):
		c.restore(key, v, at)
		c.W.OK()
	}
}

// partBytes is the scratch memory for a decoded string of a payload, in which it may have far less
// than one byte.
const partBytes = 64

// mostParts returns how many strings of a payload fit into the scratch memory; 0: any number.
func (c *Call) mostParts() int {
	if c.Limits.Scratch == 0 {
		return 0
	}
	return 1 + int((c.Limits.Scratch+c.spareGrowth())/partBytes)
}

// bytesOfValue returns the size of a value for Limits.Growth.
func bytesOfValue(v *rdb.Value) int {
	size := len(v.Text)
	for _, e := range v.Elements {
		size += bytesOf(store.Element(e))
	}
	if v.Stream != nil {
		size += bytesOfEntries(v.Stream.Entries)
	}
	return size
}

// bytesOfEntries returns the size of a stream's entries. A payload has the names of fields once for
// many entries. A stream stores them with each entry, unless they have a shape: see entryFormat.
func bytesOfEntries(entries []rdb.StreamEntry) (size int) {
	format := entryFormat{compact: true}
	scratch := make([]byte, 0, 2*maxShapeBytes)
	for _, e := range entries {
		_, shaped := format.shapeOf(scratch, e.Fields)
		size += elementOverhead
		for i, field := range e.Fields {
			if !shaped || i%2 == 1 {
				size += len(field)
			}
		}
	}
	return size
}

// restore replaces key by a value.
func (c *Call) restore(key []byte, v *rdb.Value, at int64) {
	if v.Type == rdb.String {
		c.Put(key, v.Text, at)
		return
	}
	c.Delete(key)
	if v.Type == rdb.StreamType {
		c.stream(key).restore(v.Stream, &c.elements)
	} else {
		fill(c.Open(key, kindOfType[v.Type]), v, c.Now)
	}
	c.Expire(key, at)
}

// fill stores the elements of v that have not expired in an empty collection.
func fill(c *store.Collection, v *rdb.Value, now int64) {
	if v.Type == rdb.Hash {
		v.Elements = slices.DeleteFunc(v.Elements, func(e rdb.Element) bool { return Expired(e.ExpireAt, now) })
	}
	c.Fill(len(v.Elements), func(i int) store.Element { return store.Element(v.Elements[i]) })
}
