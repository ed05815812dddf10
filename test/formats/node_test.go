//go:build unix && (integration || long)

package formats

import (
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types"
)

// A log stores commands, so a change in a command's behavior would silently change the data that an
// old log produces.
func TestCommands_ReplayAsInTheRelease(t *testing.T) {
	forEachRelease(t, "commands", func(f *fixture) {
		want := f.recorded("recorded")
		for id := range types.Table().MaxID() + 1 {
			s := types.Table().ByID(uint16(id))
			isLogged := s.Flags&command.FlagWrite != 0 && s.Kind != command.KindEngine
			if isLogged && s.Introduced <= f.release.version && !slices.Contains(want.Commands, s.FullName()) {
				f.Errorf("the recorded log does not contain %s", s.FullName())
			}
		}
		want.expect(f.T, f.start("data").Addr())
	})
}

func TestNode_KilledNodeRecovers(t *testing.T) {
	forEachRelease(t, "node", func(f *fixture) {
		f.recorded("node").expect(f.T, f.start("node").Addr())
	})
}

func TestNode_LoggedReadsReturnTheirOldReplies(t *testing.T) {
	forEachRelease(t, "reads", func(f *fixture) {
		f.recorded("node").expect(f.T, f.start("node").Addr())
	})
}

func TestStopped_NodeRecoversAfterGracefulShutdown(t *testing.T) {
	forEachRelease(t, "exports", func(f *fixture) {
		f.recorded("stopped").expect(f.T, f.start("stopped").Addr())
	})
}

// A standby logs the writes of its source in entries of its own.
func TestNode_KilledStandbyRecovers(t *testing.T) {
	forEachRelease(t, "history", func(f *fixture) {
		f.recorded("standby").expect(f.T, f.start("standby").Addr())
	})
}

func TestLarge_ValuesAndHighDatabasesRecover(t *testing.T) {
	forEachRelease(t, "large", func(f *fixture) {
		want := f.recorded("node")
		node := f.start("node", func(c *vegadb.Config) { c.Databases = highDatabase + 1 })
		want.expect(f.T, node.Addr())
	})
}

func TestCompressed_NodeRecoversWithItsDictionary(t *testing.T) {
	forEachRelease(t, "compressed", func(f *fixture) {
		want := f.recorded("node")
		node := f.start("node", func(c *vegadb.Config) { c.Dictionary = f.path("values.dict") })
		want.expect(f.T, node.Addr())
	})
}

func TestCompressed_NodeRecoversWithoutCompression(t *testing.T) {
	forEachRelease(t, "compressed", func(f *fixture) {
		f.recorded("node").expect(f.T, f.start("node").Addr())
	})
}
