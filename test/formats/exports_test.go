//go:build unix && (integration || long)

package formats

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// earlyBuilds lists the commits before 0.1.0 whose data moves by dump and load.
var earlyBuilds = []string{"43de9719c", "746caaebe", "7ffee22a5"}

func TestExports_LoadWhole(t *testing.T) {
	forEachRelease(t, "exports", func(f *fixture) {
		want := f.recorded("exported")
		want.expectKeys(f.T, dial(f.T, f.load("dump.jsonl")))
		if f.release.version < clusterversion.V4 { // its RDB files did not contain search indexes
			want.Queries = slices.DeleteFunc(want.Queries, func(q query) bool { return q.Args[0] == "FT.SEARCH" })
		}
		want.expect(f.T, f.load("dump.rdb"))
		want.expect(f.T, f.importFrom("dump.rdb").Addr())
	})
}

func TestBackup_RestoresWhole(t *testing.T) {
	forEachRelease(t, "exports", func(f *fixture) {
		want := f.recorded("exported")
		want.expect(f.T, f.importFrom("backup").Addr())
		addr := f.start("restored").Addr()
		f.run(addr, "restore", f.path("backup"), "--into-other-cluster")
		want.expect(f.T, addr)
	})
}

func TestEarlyBuilds_DumpsLoadWhole(t *testing.T) {
	t.Parallel()
	for _, commit := range earlyBuilds {
		bubble.Run(t, commit, func(t *testing.T) {
			f := unpack(t, filepath.Join("testdata", "dumps", commit+".zip"))
			want := f.recorded("exported")
			want.expectKeys(t, dial(t, f.load("dump.jsonl")))
			if commit != earlyBuilds[0] { // the first build had neither functions nor RDB files
				want.expect(t, f.load("dump.rdb"))
			}
		})
	}
}

// load starts a new node, loads one of the fixture's files into it, and returns its address.
func (f *fixture) load(name string) (addr string) {
	addr = f.start("loaded-" + name).Addr()
	f.run(addr, "load", f.path(name))
	return addr
}
