package script

import (
	"bytes"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

// This file protects the nodes of release 0.5.0 during a rolling upgrade. Such a node crashes when
// it compiles a chain of more than maxOldConcat concatenated values. It compiles every stored
// library, every script that is forwarded to it, and any script that it finds in another node's
// cache. Until the last node has been upgraded, no such code is therefore accepted.

const maxOldConcat = 50

// checkVersion returns an error if some node of the cluster would crash on the source of c.
func (e *Engine) checkVersion(c *chunk) error {
	if c.longestConcat <= maxOldConcat {
		return nil
	}
	feature := fmt.Sprintf("joining more than %d values with '..' in one expression", maxOldConcat)
	return e.options.ClusterVersion().Check(feature, clusterversion.V6)
}

// CheckForwarding returns an error if a script must not be sent to another node, because it could
// crash that node. The error is the same as that of Load.
func (e *Engine) CheckForwarding(source []byte) error {
	if e.options.ClusterVersion().Current() >= clusterversion.V6 {
		return nil
	}
	if bytes.Count(source, []byte("..")) < maxOldConcat || e.FindSource(source) != nil {
		return nil
	}
	// Any error counts, because the compiler may stop before it reaches the long chain.
	_, err := e.Load(string(source))
	return err
}
