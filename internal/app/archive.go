package app

import (
	"context"
	"errors"
	"runtime"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/catalog"
	"github.com/prakashpandey/vegadb/internal/node/copies/changes"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/tools/archive"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
)

var errNoObjectStore = errors.New("this program cannot use object storage")

// inBrowser lets the linker leave archives out of the laboratory.
const inBrowser = runtime.GOARCH == "wasm"

// archiver is an *archive.Archiver.
type archiver interface {
	node.Archiver
	Start()
	Stop()
	Counts() archive.Counts
}

// archivedNode is an archive.Node. Its fields are set when the node is open.
type archivedNode struct {
	*node.Node
	*catalog.Versions
	*changes.ArchiveSource
}

// DumpFunctions returns the revision of the function libraries. dump encodes them as FUNCTION DUMP does, or
// returns nil if there are none.
func (n *archivedNode) DumpFunctions(ctx context.Context) (revision uint64, dump func() []byte, err error) {
	libraries, err := n.Catalog().Libraries.Get(ctx)
	if libraries == nil {
		libraries = new(meta.Libraries)
	}
	return libraries.Revision, func() []byte {
		var sources [][]byte
		for _, l := range libraries.All {
			sources = append(sources, l.Code)
		}
		if sources == nil {
			return nil
		}
		return rdb.DumpLibraries(sources)
	}, err
}

// newArchiver returns nil for a node without a disk. A simulated node needs a simulated store.
func (n *Node) newArchiver() archiver {
	lacksStore := n.cfg.simulated() && n.cfg.ObjectStore == nil
	if inBrowser || n.cfg.InMemory || lacksStore {
		return nil
	}
	return archive.New(archive.Options{Node: &n.archived, Open: n.cfg.openArchive, Logger: n.cfg.Logger})
}

func (c *Config) openArchive(ctx context.Context, place string) (backup.Folder, error) {
	switch {
	case !backup.IsObjectURL(place):
		return backup.Local(vfs.OS(), place), nil
	case c.ObjectStore == nil:
		return nil, errNoObjectStore
	}
	return c.ObjectStore(ctx, place)
}

// archiveFacts returns nil if the cluster has no archive.
func (n *Node) archiveFacts() *stats.Archive {
	if n.archiver == nil {
		return nil
	}
	s := n.archiver.Status()
	counts := n.archiver.Counts()
	if s == nil {
		return nil
	}
	return &stats.Archive{
		LagSeconds: float64(s.LagMs) / 1000, UploadedBytes: counts.Bytes, Failures: counts.Failures, Gaps: counts.Gaps,
	}
}
