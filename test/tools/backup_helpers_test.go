//go:build integration || long

package tools

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// serve starts a node with the given number of partitions and returns a client for it.
func serve(t testing.TB, partitions int, options ...func(*vegadb.Config)) *client.Client {
	t.Helper()
	node := vegadbtest.Start(t, append(options, func(c *vegadb.Config) { c.Partitions = partitions })...)
	return inprocess.Open(t, client.Options{Addresses: []string{node.Addr()}, Timeout: 30 * time.Second})
}

// fill stores n entries and returns them. Every seventh entry expires in an hour.
func fill(t testing.TB, db *client.Client, n int) map[string]string {
	t.Helper()
	want := map[string]string{}
	var b client.Batch
	for i := range n {
		key := fmt.Sprintf("key-%05d", i)
		value := fmt.Sprintf("value-%d-%0100d", i, i)
		var options []client.Option
		if i%7 == 0 {
			options = append(options, client.WithTTL(time.Hour))
		}
		b.Put(key, []byte(value), options...)
		want[key] = value
	}
	if _, err := db.Batch(t.Context(), &b); err != nil {
		t.Fatal(err)
	}
	return want
}

// A backupHook runs before each BACKUP request. It returns true if it has handled the request, in
// which case the request is not sent.
type backupHook func(partition int, body *wire.BackupBody, reply *wire.Response) (bool, error)

// withHook wraps db so that hook runs before each BACKUP request, the request with which a backup
// fetches the next piece of a partition's snapshot. Tests use it to inject failures in the middle
// of a backup.
func withHook(db backup.Cluster, hook backupHook) backup.Cluster {
	// Embed db one level deeper, so that the new Handle shadows the one in db.
	type inner struct{ backup.Cluster }
	return struct {
		inner
		nodeclient.Handle
	}{inner{db}, nodeclient.NewHandle(hookedAPI{nodeclient.Of(db), hook})}
}

type hookedAPI struct {
	nodeclient.Forwarder
	hook backupHook
}

func (h hookedAPI) Forward(ctx context.Context, partition int, req *wire.Request, reply *wire.Response) error {
	var body wire.BackupBody
	if err := body.Decode(req.OpFlags, req.Body); err != nil {
		return err
	}
	if done, err := h.hook(partition, &body, reply); done {
		return err
	}
	// Request small pieces, so that the hook has many chances to intervene.
	body.MaxBytes = 300
	small := *req
	small.Body = body.Append(nil)
	return h.Forwarder.Forward(ctx, partition, &small, reply)
}

// contents returns all keys and values in a backup.
func contents(t testing.TB, b *backup.Backup) map[string]string {
	t.Helper()
	got := map[string]string{}
	for e, err := range b.All(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		got[string(e.Key)] = string(e.Value)
	}
	return got
}

// checkEntries checks that two sets of entries are equal. It reports only the first wrong value.
func checkEntries(t testing.TB, got, want map[string]string) {
	t.Helper()
	for k, v := range want {
		if got[k] != v {
			t.Errorf("%s = %.40q, want %.40q", k, got[k], v)
			break
		}
	}
	if len(got) != len(want) {
		t.Errorf("got %d entries, want %d", len(got), len(want))
	}
}

// open opens a backup and verifies it.
func open(t testing.TB, fs vfs.FS, dir string) *backup.Backup {
	t.Helper()
	b, err := backup.Open(backup.Local(fs, dir))
	if err != nil {
		t.Fatal(err)
	}
	problems, err := b.Verify(t.Context(), nil)
	if err != nil || len(problems) > 0 {
		t.Fatalf("Verify = %v, %v; want no problems", problems, err)
	}
	return b
}

// flipBit inverts one bit in the byte at the given offset of a file.
func flipBit(t testing.TB, fs vfs.FS, path string, at int64) {
	t.Helper()
	f, err := fs.OpenReadWrite(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 0x10
	if _, err := f.WriteAt(b, at); err != nil {
		t.Fatal(err)
	}
}
