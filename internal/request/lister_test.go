package request

import (
	"bytes"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// longKeys is a KeySource with 100 keys of 50 kB each.
type longKeys struct {
	KeySource
	afterWalk func()
}

func (k *longKeys) Walk(_ *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) uint64 {
	const keys, keyBytes = 100, 50_000
	end := min(cursor+uint64(limit), keys)
	for range end - cursor {
		visit(&store.Entry{Key: bytes.Repeat([]byte("k"), keyBytes)})
	}
	k.afterWalk()
	return end % keys
}

func (k *longKeys) Failure() error { return nil }

func (k *longKeys) KeyCounts(int) []int64 { return []int64{0} }

// Any number of listings can run at the same time, so they must not copy many keys before they have
// charged for them. If memory is short, KEYS waits, whereas SCAN and RANDOMKEY first try a single key.
func TestLister_ChargesForKeysBeforeCopyingThem(t *testing.T) {
	commandOf := func(tag command.Tag, args ...string) Command {
		return Command{Spec: &command.Spec{Handling: command.Handling{Tag: tag}}, Args: resp.Args(args...)}
	}
	keys := commandOf(command.TagKeys, "KEYS", "*")
	scan := commandOf(command.TagScan, "SCAN", "0", "COUNT", "5000")
	random := commandOf(command.TagRandomKey, "RANDOMKEY")
	for _, test := range []struct {
		cmd       Command
		limit     int64
		wantKeys  int
		wantShort bool
	}{
		{keys, 1 << 30, 100, false},
		{scan, 1 << 30, 100, false},
		{keys, 150_000, 0, true},
		{scan, 150_000, 1, false},
		{random, 150_000, 0, false},
		{scan, 1000, 0, true},
		{random, 1000, 0, true},
	} {
		var account budget.Account
		account.Open(budget.New(func() int64 { return test.limit }))
		lease := account.Lease()
		source := new(longKeys)
		slots := ring.Even(1)
		l := &Lister{Source: source, Lease: &lease, OutputLimit: 1 << 30, Slots: func() *ring.Table { return slots }}
		source.afterWalk = func() {
			if len(l.buf) > lease.Used()+holdStep {
				t.Errorf("%s copied %d bytes, but charged only %d", test.cmd.Args, len(l.buf), lease.Used())
			}
		}
		err := l.Execute(new(resp.Writer), test.cmd)
		_, isShort := err.(budget.Short)
		if isShort != test.wantShort || (err != nil) != isShort || l.list.N != test.wantKeys || lease.Used() != 0 {
			t.Errorf("%s with %d free bytes listed %d keys, returned %v and left %d bytes charged, want %+v",
				test.cmd.Args, test.limit, l.list.N, err, lease.Used(), test)
		}
	}
}

// scriptedPages is a KeySource that returns one key and the next cursor per step.
type scriptedPages struct {
	KeySource
	keys    []string
	cursors []uint64
}

func (s *scriptedPages) Failure() error { return nil }

func (s *scriptedPages) Walk(_ *store.Filter, _ uint64, _ int, visit func(*store.Entry)) (next uint64) {
	visit(&store.Entry{Key: []byte(s.keys[0])})
	next = s.cursors[0]
	s.keys = s.keys[1:]
	s.cursors = s.cursors[1:]
	return next
}

func TestKeys_DiscardsThePagesOfAViewThatWasLost(t *testing.T) {
	var account budget.Account
	account.Open(budget.New(func() int64 { return 1 << 20 }))
	lease := account.Lease()
	l := Lister{Lease: &lease, OutputLimit: 1 << 20, Remote: true, Slots: func() *ring.Table { return ring.Even(2) }}
	l.Source = &scriptedPages{
		keys:    []string{"first", "stale", "stale too", "second"},
		cursors: []uint64{1 << CursorBits, ViewCursor(1, 7), NewViewCursor(1), 0},
	}
	w := resp.Writer{Proto: 2}
	keys := &command.Spec{Handling: command.Handling{Tag: command.TagKeys}}
	err := l.Execute(&w, Command{Spec: keys, Args: resp.Args("KEYS", "*")})
	if want := "*2\r\n$5\r\nfirst\r\n$6\r\nsecond\r\n"; err != nil || string(w.Buf) != want {
		t.Errorf("KEYS returned %q, %v; want %q", w.Buf, err, want)
	}
}
