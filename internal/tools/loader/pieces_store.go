package loader

import (
	"context"
	"strconv"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// A piece of a collection ends after pieceElements elements or pieceBytes bytes.
const (
	pieceElements = 4096
	pieceBytes    = 256 << 10
)

// storeInPieces stores a collection that is too large for one request. RESTORE creates the key with
// the first element, ordinary commands add the others, and the expiry comes last. Other clients can
// see the key grow. After an error it is deleted, if the server can still be reached.
func storeInPieces(ctx context.Context, db *client.Client, r *Record, ifAbsent bool) error {
	v, err := rdb.Restore(r.Value)
	if err != nil {
		return resp.ServerError(err.Error())
	}
	if err := restore(ctx, db, &Record{Key: r.Key, Value: dumpFirst(v)}, ifAbsent); err != nil {
		return err
	}
	k := &remoteKey{ctx: ctx, db: db, key: r.Key}
	k.addRest(v, r)
	if k.err != nil {
		(&remoteKey{ctx: context.WithoutCancel(ctx), db: db, key: r.Key}).write("DEL")
	}
	return k.err
}

// Commands calls each with the commands that create the key of a record with a type. If the record has more than
// whole bytes and is a collection, they are those of storeInPieces. The arguments are valid during the call.
func Commands(r *Record, whole int, each func(args [][]byte) error) error {
	k := &remoteKey{key: r.Key, elsewhere: each}
	if len(r.Value) > whole {
		v, err := rdb.Restore(r.Value)
		if err == nil && (len(v.Elements) > 0 || v.Type == rdb.StreamType) {
			k.write("RESTORE", decimal(0), dumpFirst(v), []byte("REPLACE"))
			k.addRest(v, r)
			return k.err
		}
	}
	k.write("RESTORE", decimal(r.ExpireAt), r.Value, []byte("ABSTTL"), []byte("REPLACE"))
	return k.err
}

// dumpFirst returns a collection with only its first element, as DUMP does.
func dumpFirst(v *rdb.Value) []byte {
	first := *v
	first.Elements = v.Elements[:min(1, len(v.Elements))]
	if v.Type == rdb.StreamType && len(v.Stream.Entries) > 0 {
		s := *v.Stream
		s.Entries, s.Last = s.Entries[:1], s.Entries[0].ID
		first.Stream = &s
	}
	return rdb.Dump(&first)
}

// addRest adds what dumpFirst leaves out of v, which is the value of r.
func (k *remoteKey) addRest(v *rdb.Value, r *Record) {
	if v.Type == rdb.StreamType {
		k.addEntries(v.Stream)
	} else {
		k.addElements(v.Type, v.Elements[min(1, len(v.Elements)):])
	}
	switch {
	case r.ExpireAt > 0:
		k.write("PEXPIREAT", decimal(r.ExpireAt))
	case r.TTL > 0:
		k.write("PEXPIRE", decimal(r.TTL))
	}
}

// inPieces calls send with the arguments of some elements at a time. add appends those of one element.
// Each element takes extra bytes beside them. A large element is a piece of its own: with others, it could
// exceed a record of the log.
func inPieces[E any](all []E, extra int, add func(args [][]byte, e *E) [][]byte, send func(args [][]byte)) {
	var args [][]byte
	elements, size := 0, 0
	for i := range all {
		before := len(args)
		args = add(args, &all[i])
		own := 0
		for _, arg := range args[before:] {
			own += len(arg)
		}
		if len(args) > before {
			own += extra
		}
		if own >= pieceBytes && before > 0 {
			send(args[:before])
			args = args[before:]
			elements = 0
			size = 0
		}
		size += own
		elements++
		if len(args) > 0 && (elements >= pieceElements || size >= pieceBytes || i == len(all)-1) {
			send(args)
			args = args[:0]
			elements = 0
			size = 0
		}
	}
}

func (k *remoteKey) addElements(t rdb.Type, all []rdb.Element) {
	command := map[rdb.Type]string{rdb.List: "RPUSH", rdb.Set: "SADD", rdb.Sorted: "ZADD", rdb.Hash: "HSET"}[t]
	inPieces(all, 0, func(args [][]byte, e *rdb.Element) [][]byte {
		switch t {
		case rdb.List:
			return append(args, e.Value)
		case rdb.Set:
			return append(args, e.Key)
		case rdb.Sorted:
			return append(args, strconv.AppendFloat(nil, e.Score, 'g', -1, 64), e.Key)
		}
		return append(args, e.Key, e.Value)
	}, func(args [][]byte) { k.write(command, args...) })

	inPieces(all, len(k.key), func(args [][]byte, e *rdb.Element) [][]byte {
		if e.ExpireAt == 0 {
			return args
		}
		return append(args, []byte("4"), decimal(e.ExpireAt), []byte("FIELDS"), []byte("1"), e.Key)
	}, func(args [][]byte) { k.writeEach("HPEXPIREAT", args) })
}

// addEntries adds all entries but the first, and then sets the counters of the stream.
func (k *remoteKey) addEntries(s *rdb.Stream) {
	id := func(id rdb.StreamID) []byte { return appendStreamID(nil, id) }
	inPieces(s.Entries[min(1, len(s.Entries)):], len(k.key), func(args [][]byte, e *rdb.StreamEntry) [][]byte {
		return append(append(args, decimal(1+len(e.Fields)), id(e.ID)), e.Fields...)
	}, func(args [][]byte) { k.writeEach("XADD", args) })
	k.write("XSETID", id(s.Last), []byte("ENTRIESADDED"),
		decimal(int64(s.Added)), []byte("MAXDELETEDID"), id(s.MaxDeleted))
}
