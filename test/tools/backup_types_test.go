//go:build integration || long

package tools

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// These tests check how backups handle data types. A backup consists of one snapshot file per
// partition and a manifest, BACKUP.json, that lists each file's size and checksum. When a backup is
// read, a string is returned as is, and any other type is returned as a DUMP payload with Typed
// set.
//
// serve(t, n) starts a node with n partitions (shards of the key space) and returns a client.
// fill(t, db, n) stores n strings, and open opens and verifies a backup.

// entries is a snapshot.Source that yields a fixed list of entries.
type entries []store.Entry

func (e *entries) Len() int { return len(*e) }

func (e *entries) Next(dst []store.Entry) []store.Entry {
	dst = append(dst[:0], *e...)
	*e = nil
	return dst
}

// A newer server may store types that this version does not know. A backup preserves them, and
// Readable reports them up front, so that a restore does not fail halfway through.
func TestBackup_PreservesUnknownTypes(t *testing.T) {
	db := serve(t, 1)
	fill(t, db, 10)
	fs := vfs.NewMem()
	m, err := backup.Take(t.Context(), db, backup.Local(fs, "/b"), backup.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := open(t, fs, "/b").Readable(); err != nil {
		t.Errorf("Readable() on a backup of strings = %v, want nil", err)
	}
	// Replace the partition's file with one that contains the unknown type 99, and update the
	// manifest to match.
	f := &m.Files[0]
	meta, err := snapshot.Load(fs, "/b/"+f.Name, func(snapshot.Meta) (snapshot.Sink, error) {
		return snapshot.Each(func(*store.Entry) error { return nil }), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	image := entries{{Key: []byte("a"), Value: []byte("text"), Version: 1}, {Key: []byte("b"), Value: []byte("packed"), Version: 1, Kind: 99}}
	info, err := snapshot.Write(t.Context(), fs, "/", meta, &image, snapshot.WriteOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if err := fs.Rename(info.Path, "/b/"+f.Name); err != nil {
		t.Fatal(err)
	}
	in, err := fs.Open("/b/" + f.Name)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	sum := sha256.New()
	if f.Bytes, err = io.Copy(sum, in); err != nil {
		t.Fatal(err)
	}
	f.Entries = 2
	f.SHA256 = hex.EncodeToString(sum.Sum(nil))
	m.Entries = f.Entries
	m.Bytes = f.Bytes
	write := func(out io.Writer) error { return json.NewEncoder(out).Encode(m) }
	if err := backup.Local(fs, "/b").Put("BACKUP.json", write); err != nil {
		t.Fatal(err)
	}

	b := open(t, fs, "/b") // verification still passes
	if err := b.Readable(); err == nil || !strings.Contains(err.Error(), "type 99") {
		t.Errorf("Readable() = %v, want an error that mentions type 99", err)
	}
	var last error
	for _, err := range b.All(t.Context()) {
		last = err
	}
	if last == nil || errors.Is(last, backup.ErrCorrupt) {
		t.Errorf("last error from All() = %v, want an error other than ErrCorrupt", last)
	}
}

// Each type is tested in two sizes, because a snapshot stores a small collection as one entry and a
// large one as several parts.
func TestBackup_RestoresAllTypes(t *testing.T) {
	t.Parallel()
	from := serve(t, 2)
	to := serve(t, 3)
	do := func(db *client.Client, args ...string) string {
		t.Helper()
		request := make([][]byte, len(args))
		for i, arg := range args {
			request[i] = []byte(arg)
		}
		reply, err := db.DoRaw(t.Context(), request, false, 2)
		if err != nil || reply[0] == '-' {
			t.Fatalf("%.100q = %s, %v; want no error", args, reply, err)
		}
		return string(reply)
	}
	for _, n := range []int{3, 3000} {
		size := strconv.Itoa(n)
		var members, fields, scored []string
		for i := range n {
			name := strconv.Itoa(i)
			members = append(members, name)
			fields = append(fields, name, strings.Repeat("v", i%100))
			scored = append(scored, name+".5", name)
		}
		do(from, append([]string{"HSET", "hash" + size}, fields...)...)
		do(from, append([]string{"SADD", "set" + size}, members...)...)
		do(from, append([]string{"ZADD", "sorted" + size}, scored...)...)
		do(from, append([]string{"RPUSH", "list" + size}, members...)...)
		const addEntries = "for _, name in ipairs(ARGV) do redis.call('XADD', KEYS[1], name .. '-1', 'field', name) end"
		do(from, append([]string{"EVAL", addEntries, "1", "stream" + size}, members...)...)
		do(from, "JSON.SET", "json"+size, "$", "["+strings.Repeat(`{"b":1.5,"a":"x"},`, n)+"null]")
		for i := range 3 { // enough for two filter layers
			do(from, "BF.INSERT", "bloom"+size, "CAPACITY", "2", "EXPANSION", size, "ITEMS", strconv.Itoa(i))
		}
	}
	do(from, "SET", "text", "word")
	do(from, "EXPIRE", "list3000", "1000")
	do(from, "XGROUP", "CREATE", "stream3000", "group", "0")
	do(from, "XREADGROUP", "GROUP", "group", "me", "COUNT", "5", "STREAMS", "stream3000", ">")

	fs := vfs.NewMem()
	if _, err := backup.Take(t.Context(), from, backup.Local(fs, "/b"), backup.Options{}); err != nil {
		t.Fatal(err)
	}
	b := open(t, fs, "/b")
	if err := b.Readable(); err != nil {
		t.Fatal(err)
	}
	found := 0
	for e, err := range b.All(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		found++
		if !e.Typed {
			do(to, "SET", string(e.Key), string(e.Value))
			continue
		}
		do(to, "RESTORE", string(e.Key), strconv.FormatInt(e.ExpireAt, 10), string(e.Value), "ABSTTL")
		if want, got := do(from, "DUMP", string(e.Key)), do(to, "DUMP", string(e.Key)); want != got {
			t.Errorf("DUMP %s = %.100q in the source but %.100q after the restore", e.Key, want, got)
		}
	}
	// There are seven types in two sizes, plus one string.
	if found != 15 {
		t.Errorf("the backup has %d entries, want 15", found)
	}
	if ttl := do(to, "TTL", "list3000"); ttl == ":-1\r\n" {
		t.Error("the restored list has no expiration time")
	}
}
