//go:build faultfs && unix

package app

import (
	"os"

	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/testkit/faultfs"
)

// enterWorld gives the node a disk and a clock into which a test can inject faults. Only builds for tests
// contain it.
func (n *Node) enterWorld(o *node.Options) error {
	socket := os.Getenv(faultfs.Variable)
	n.logger.Warn(
		"THIS IS A BUILD FOR TESTS (tag faultfs): its disk and its clock fail on command. Keep no data with it",
		"version", version.Build(), "commanded_by", socket)
	if socket == "" || o.Dir == "" {
		return nil
	}
	world, err := faultfs.Connect(socket, o.Dir)
	if err != nil {
		return err
	}
	o.FS = world.FS
	o.Clock = world.Clock
	o.Elapsed = world.Elapsed
	return nil
}
