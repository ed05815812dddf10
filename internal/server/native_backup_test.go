//go:build integration || long

package server_test

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// These tests cover the BACKUP operation of VegaDB's native binary protocol. A request with the
// BackupAll flag starts a backup and returns a token that identifies it. The client then downloads
// the snapshot file of each partition (a shard of the keys) in pieces, until it receives an empty
// piece, and finally releases the file with BackupEnd.
//
// harness.OnNativePolicies runs a test with a connection to a new in-process node, once for each
// persistence policy. c.Call(op, flags, body) sends one request and returns the response.
// harness.WantReply(t, description, response, status, body) checks the status, and also the body
// unless the status is an error.

// backup sends one BACKUP request and returns the response along with its decoded piece.
func backup(c *harness.Conn, flags uint8, b wire.BackupBody) (wire.Response, wire.BackupPiece) {
	c.T.Helper()
	r := c.Call(wire.OpBackup, flags, b.Append(nil))
	var piece wire.BackupPiece
	if r.Status == wire.OK {
		if err := piece.Decode(r.Body); err != nil {
			c.T.Fatal(err)
		}
	}
	return r, piece
}

// downloadPartition downloads a partition's backup file in pieces of at most maxPiece bytes, and
// returns the keys and values in it. If maxPiece is 0, the server chooses the size.
func downloadPartition(c *harness.Conn, token uint64, partition int, maxPiece uint32) map[string]string {
	t := c.T
	t.Helper()
	var file []byte
	b := wire.BackupBody{Partition: uint32(partition), Token: token, MaxBytes: maxPiece}
	for {
		r, piece := backup(c, 0, b)
		if r.Status != wire.OK || (maxPiece > 0 && len(piece.Data) > int(maxPiece)) {
			t.Fatalf("BACKUP returned %v %.100q with %d bytes, want OK and a piece within the size limit",
				r.Status, r.Body, len(piece.Data))
		}
		file = append(file, piece.Data...)
		b.Token = piece.Token
		b.Offset = uint64(len(file))
		if len(piece.Data) == 0 {
			if piece.Size != uint64(len(file)) {
				t.Fatalf("downloaded %d bytes, want %d", len(file), piece.Size)
			}
			break
		}
	}
	r, piece := backup(c, wire.BackupEnd, wire.BackupBody{Partition: b.Partition, Token: token})
	if r.Status != wire.OK || len(piece.Data) != 0 {
		t.Errorf("BackupEnd returned %v %q, want OK and no data", r.Status, r.Body)
	}
	// Read the downloaded bytes with the real snapshot loader, which needs them in a file.
	fs := vfs.NewMem()
	f, err := fs.Create("/copy")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write(file); err != nil {
		t.Fatal(err)
	}
	f.Close()
	entries := map[string]string{}
	if _, err := snapshot.Load(fs, "/copy", func(snapshot.Meta) (snapshot.Sink, error) {
		return snapshot.Each(func(e *store.Entry) error { entries[string(e.Key)] = string(e.Value); return nil }), nil
	}); err != nil {
		t.Fatal(err)
	}
	return entries
}

// The files of all partitions together must contain exactly the 300 keys that were written,
// whatever the size of the pieces. Engine.Present iterates over the node's partitions.
func TestNativeBackups_ContainAllAcknowledgedWrites(t *testing.T) {
	harness.OnNativePolicies(t, func(t *testing.T, c *harness.Conn) {
		want := map[string]string{}
		for i := range 300 {
			key := fmt.Sprintf("key-%d", i)
			c.Put(key, key)
			want[key] = key
		}
		for _, maxPiece := range []uint32{0, 100, 5000} {
			got := map[string]string{}
			_, started := backup(c, wire.BackupAll, wire.BackupBody{})
			for p := range c.Harness.Engine.Present() {
				for k, v := range downloadPartition(c, started.Token, p, maxPiece) {
					got[k] = v
				}
			}
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("with a piece size of %d, the backup has %d entries, want exactly the %d "+
					"that were written", maxPiece, len(got), len(want))
			}
		}
	})
}

func TestNativeBackups_RejectInvalidRequests(t *testing.T) {
	harness.OnNativePolicies(t, func(t *testing.T, c *harness.Conn) {
		// The harness has partitions 0 to 7, and no backup has the token 7.
		r, _ := backup(c, 0, wire.BackupBody{Partition: 8})
		harness.WantReply(t, "no such partition", r, wire.InvalidArgument, "")
		r, _ = backup(c, 0, wire.BackupBody{Token: 7, Offset: 1})
		harness.WantReply(t, "no such token", r, wire.NotFound, "")
		r, _ = backup(c, wire.BackupEnd, wire.BackupBody{Token: 7})
		if r.Status != wire.OK {
			t.Errorf("BackupEnd with an unknown token: status = %v, want OK", r.Status)
		}
		harness.WantReply(t, "a short body", c.Call(wire.OpBackup, 0, []byte("x")), wire.InvalidArgument, "")
		_, piece := backup(c, wire.BackupAll, wire.BackupBody{})
		if r, piece = backup(c, 0, wire.BackupBody{Token: piece.Token, Offset: 1 << 40}); r.Status != wire.OK ||
			len(piece.Data) != 0 {
			t.Fatalf("read past the end of the file: status = %v, want OK and no data", r.Status)
		}
		// Start backups without releasing them, until the server's limit is exceeded.
		for range 100 {
			r, _ = backup(c, wire.BackupAll, wire.BackupBody{})
		}
		if r.Status != nodeapi.ErrBackupBusy.Status {
			t.Errorf("too many concurrent backups: status = %v, want %v", r.Status, nodeapi.ErrBackupBusy.Status)
		}
	})
}
