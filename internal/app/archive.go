package app

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/catalog"
	"github.com/prakashpandey/vegadb/internal/node/copies/changes"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

// This file connects a node to its archiver, which continuously copies the node's data to a
// directory or an object store so that an earlier state can be restored.

var errNoObjectStore = errors.New("this binary does not support object storage")

// inBrowser is true in the WebAssembly build, which runs the simulator in a web page. Because it is
// a constant, the linker can omit the archive code from that build.
const inBrowser = runtime.GOARCH == "wasm"

// archiver is the subset of *archive.Archiver that a Node uses.
type archiver interface {
	node.Archiver
	Start()
	Stop()
	Counts() archive.Counts
}

// archivedNode implements archive.Node by combining the parts of a node that the archiver reads
// from. The archiver is created first, so the fields are filled in later, by Node.open.
type archivedNode struct {
	*node.Node
	*catalog.Versions
	*changes.ArchiveSource
}

// DumpFunctions returns the current revision of the function libraries, and a function that encodes
// them in the format of FUNCTION DUMP. That function returns nil if there are no libraries.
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

// Setup returns the users and cluster settings, with a revision that increases whenever they change.
// Before cluster version 7, it returns the zero Setup.
func (n *archivedNode) Setup() (revision uint64, setup backup.Setup) {
	view := n.Meta.View()
	if metagroup.AgreedVersion(view) < clusterversion.V7 {
		return 0, setup
	}
	setup = backup.Setup{Time: time.UnixMilli(n.Now()).UTC(), Users: view.UsersDoc, Settings: map[string]string{}}
	for _, d := range metagroup.Definitions() {
		setup.Settings[d.Key] = metagroup.Setting(view, d.Key)
	}
	return view.Epoch, setup
}

// newArchiver creates the node's archiver. It returns nil in the browser, for an in-memory node,
// and for a simulated node that has no simulated object store.
func (n *Node) newArchiver() archiver {
	noStore := n.cfg.simulated() && n.cfg.ObjectStore == nil
	if inBrowser || n.cfg.InMemory || noStore {
		return nil
	}
	return archive.New(archive.Options{Node: &n.archived, Open: n.cfg.openArchive, Logger: n.cfg.Logger})
}

// openArchive opens an archive location, which is either a local directory or an object storage
// URL.
func (c *Config) openArchive(ctx context.Context, location string) (backup.Folder, error) {
	switch {
	case !backup.IsObjectURL(location):
		return backup.Local(vfs.OS(), location), nil
	case c.ObjectStore == nil:
		return nil, errNoObjectStore
	}
	return c.ObjectStore(ctx, location)
}

// archiveFacts returns the archive statistics, or nil if the cluster has no archive.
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
