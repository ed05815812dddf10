package request

import (
	"bytes"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// longKeys is a KeySource with 100 keys of 50 kB each, and a resp.Account with a limit.
type longKeys struct {
	KeySource
	limit, charged int
	beforeWalk     func(bytes int)
	afterWalk      func()
}

func (k *longKeys) Walk(_ *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) uint64 {
	const keys, keyBytes = 100, 50_000
	end := min(cursor+uint64(limit), keys)
	k.beforeWalk(int(end-cursor) * keyBytes)
	for range end - cursor {
		visit(&store.Entry{Key: bytes.Repeat([]byte("k"), keyBytes)})
	}
	k.afterWalk()
	return end % keys
}

func (k *longKeys) Failure() error { return nil }

func (k *longKeys) KeyCounts(int) []int64 { return []int64{0} }

func (k *longKeys) Give(n int) { k.charged -= n }

func (k *longKeys) Take(n int) bool {
	if k.charged+n > k.limit {
		return false
	}
	k.charged += n
	return true
}

// Any number of long listings can run at the same time, so they must not copy many keys before they
// have charged for them. Without memory, KEYS fails, but SCAN must still make progress.
func TestLister_ChargesForKeysBeforeCopyingThem(t *testing.T) {
	keys := Command{Spec: &command.Spec{Handling: command.Handling{Tag: command.TagKeys}}, Args: resp.Args("KEYS", "*")}
	scan := Command{Spec: &command.Spec{Handling: command.Handling{Tag: command.TagScan}}, Args: resp.Args("SCAN", "0", "COUNT", "5000")}
	slots := ring.Even(1)
	for _, test := range []struct {
		cmd         Command
		limit, want int
		wantErr     error
	}{
		{keys, 1 << 30, 100, nil},
		{scan, 1 << 30, 100, nil},
		{keys, 0, 0, ErrBuffersFull},
		{scan, 0, 1, nil},
	} {
		source := &longKeys{limit: test.limit, beforeWalk: func(int) {}}
		l := &Lister{
			Source: source, Account: source, OutputLimit: 1 << 30, ReservesSteps: true,
			Slots: func() *ring.Table { return slots }, PageMayGrow: func(int) bool { return true },
		}
		source.afterWalk = func() {
			if len(l.buf) > source.charged+64<<10 {
				t.Errorf("%s copied %d bytes, but charged only %d", test.cmd.Args, len(l.buf), source.charged)
			}
		}
		if err := l.Execute(new(resp.Writer), test.cmd); err != test.wantErr || l.list.N != test.want {
			t.Errorf("%s with %d free bytes listed %d keys and returned %v, want %d and %v",
				test.cmd.Args, test.limit, l.list.N, err, test.want, test.wantErr)
		}
	}
}

// A remote listing holds its keys while it waits for the next page, so even a short one must charge
// for them. Doing so must not cost a second request for the same page.
func TestLister_ChargesForEveryRemotePage(t *testing.T) {
	scan := Command{Spec: &command.Spec{Handling: command.Handling{Tag: command.TagScan}}, Args: resp.Args("SCAN", "0", "COUNT", "50")}
	random := Command{Spec: &command.Spec{Handling: command.Handling{Tag: command.TagRandomKey}}, Args: resp.Args("RANDOMKEY")}
	for _, test := range []struct {
		cmd                        Command
		limit, wantKeys, wantPages int
	}{
		{scan, 1 << 30, 50, 1},
		// Without memory, both commands discard a large page and settle for a single key.
		{scan, 0, 1, 2},
		{random, 0, 1, 2},
	} {
		source := &longKeys{limit: test.limit}
		l := &Lister{
			Source: source, Account: source, OutputLimit: 1 << 30, Remote: true, ReservesSteps: true,
			Slots: func() *ring.Table { return ring.Even(2) }, PageMayGrow: func(int) bool { return true },
		}
		keys := 0
		l.Found = func([]byte) { keys++ }
		pages := 0
		source.beforeWalk = l.Expect
		source.afterWalk = func() {
			pages++
			if len(l.buf) > source.charged+64<<10 {
				t.Errorf("%s copied %d bytes, but charged only %d", test.cmd.Args, len(l.buf), source.charged)
			}
		}
		err := l.Execute(new(resp.Writer), test.cmd)
		if err != nil || keys != test.wantKeys || pages != test.wantPages {
			t.Errorf("%s with %d free bytes: got %d keys from %d pages and error %v, want %d keys from %d pages",
				test.cmd.Args, test.limit, keys, pages, err, test.wantKeys, test.wantPages)
		}
		if source.charged != 0 {
			t.Errorf("%s left %d bytes charged", test.cmd.Args, source.charged)
		}
	}
}
