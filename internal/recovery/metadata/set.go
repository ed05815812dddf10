package metadata

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/search/definitions"
)

// Set holds a cluster's metadata: the function libraries and search index definitions, which a scan
// of the keys does not return. Tools that copy data use a Set to carry the metadata along, or to
// warn that it was omitted. The zero value is empty.
type Set struct {
	// Libraries holds the source code of each function library. After Read, it is nil only if the
	// libraries could not be read.
	Libraries [][]byte
	// Indexes holds the encoded index definitions by database number.
	Indexes map[int][]byte
	// Versions is zero unless the keys came from a consistent snapshot.
	Versions wire.VersionMark
}

// Read returns the metadata that the client's user may read. The client must use database 0.
// unread describes each kind that could not be read, and why.
func Read(ctx context.Context, db *client.Client) (s Set, unread []string) {
	if err := s.readLibraries(ctx, db); err != nil {
		unread = append(unread, fmt.Sprint("any function libraries, which could not be read: ", err))
	}
	if err := s.readIndexes(ctx, db); err != nil {
		unread = append(unread, fmt.Sprint("any search indexes, which could not be read: ", err))
	}
	return s, unread
}

func (s *Set) readLibraries(ctx context.Context, db *client.Client) error {
	// The last two arguments send the command as a write and request a RESP2 reply.
	reply, err := db.DoRaw(ctx, resp.Args("FUNCTION", "DUMP"), false, 2)
	if err != nil {
		return err
	}
	payload, err := resp.ParseValue(reply)
	if err != nil {
		return err
	}
	sources, err := rdb.RestoreLibraries(payload.Bulk)
	if err == nil {
		// Keep the slice non-nil even if there are no libraries.
		s.Libraries = append([][]byte{}, sources...)
	}
	return err
}

func (s *Set) readIndexes(ctx context.Context, db *client.Client) error {
	topology, err := db.Topology(ctx)
	if err != nil {
		return err
	}
	// Each database stores its index definitions under one hidden key.
	keys := make([]string, topology.Databases)
	for number := range keys {
		keys[number] = string(database.IndexKey(number))
	}
	const batchSize = 256
	for batch := range slices.Chunk(keys, batchSize) {
		results, err := db.GetBatch(ctx, batch)
		if err != nil {
			return err
		}
		for i, r := range results {
			if err := r.Err(); err != nil && !errors.Is(err, client.ErrNotFound) {
				return err
			}
			s.Take([]byte(batch[i]), r.Value)
		}
	}
	return nil
}

// Take reports whether a stored key and its string value are metadata. If so, it adds a copy to s.
func (s *Set) Take(key, value []byte) bool {
	if !database.IsDefinitions(key, value) {
		return false
	}
	if s.Indexes == nil {
		s.Indexes = map[int][]byte{}
	}
	s.Indexes[database.Of(key)] = bytes.Clone(value)
	return true
}

// FromRDB returns the metadata of a snapshot file that has been read to its end.
func FromRDB(r *rdb.Reader) Set {
	m := r.Metadata()
	return Set{Libraries: m.Libraries, Indexes: m.Indexes}
}

// WriteRDB adds all of s to a snapshot file. Only VegaDB loads all of it: see UnknownToRedis.
func (s *Set) WriteRDB(w *rdb.Writer) error {
	if s.Versions != (wire.VersionMark{}) {
		w.AddVersions(s.Versions.String())
	}
	for _, number := range slices.Sorted(maps.Keys(s.Indexes)) {
		w.AddIndexes(number, s.Indexes[number])
	}
	return w.AddLibraries(rdb.DumpLibraries(s.Libraries))
}

// All describes everything in s, for warnings.
func (s *Set) All() []string {
	var libraries []string
	for _, source := range s.Libraries {
		// A library's first line looks like "#!lua name=mylib".
		header, _, _ := bytes.Cut(source, []byte("\n"))
		_, name, _ := bytes.Cut(header, []byte("name="))
		libraries = append(libraries, fmt.Sprintf("the function library %.100q", bytes.TrimSpace(name)))
	}
	return slices.Concat(libraries, s.UnknownToRedis())
}

// UnknownToRedis describes the parts of s that Redis and Valkey skip when they load a snapshot file.
func (s *Set) UnknownToRedis() (all []string) {
	for _, number := range slices.Sorted(maps.Keys(s.Indexes)) {
		indexes, err := definitions.Decode(s.Indexes[number])
		if err != nil {
			all = append(all, fmt.Sprintf("the corrupt search indexes of database %d", number))
		}
		for _, index := range indexes {
			all = append(all, fmt.Sprintf("the search index %.100q of database %d", index.Name, number))
		}
	}
	return all
}
