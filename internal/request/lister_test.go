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
	afterWalk      func()
}

func (k *longKeys) Walk(_ *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) uint64 {
	const keys = 100
	end := min(cursor+uint64(limit), keys)
	for range end - cursor {
		visit(&store.Entry{Key: bytes.Repeat([]byte("k"), 50_000)})
	}
	k.afterWalk()
	return end % keys
}

func (k *longKeys) Failure() error { return nil }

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
	keys := Command{Spec: &command.Spec{Tag: command.TagKeys}, Args: resp.Args("KEYS", "*")}
	scan := Command{Spec: &command.Spec{Tag: command.TagScan}, Args: resp.Args("SCAN", "0", "COUNT", "5000")}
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
		source := &longKeys{limit: test.limit}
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
