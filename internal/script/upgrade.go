package script

import (
	"bytes"
	"fmt"

	"github.com/yuin/gopher-lua/parse"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

// This file protects the nodes of release 0.5.0 during a rolling upgrade. Such a node crashes when
// it compiles a chain of more than maxOldConcat concatenated values. It compiles every stored
// library, every script that is forwarded to it, and any script that it finds in another node's
// cache. Until the last node has been upgraded, no such code is therefore accepted. Neither is
// code that is too large for that release's compiler, because its nodes could not run it.

const maxOldConcat = 50

// checkVersion returns an error if some node of the cluster could not compile source, from which c
// was compiled.
func (e *Engine) checkVersion(c *chunk, source string) error {
	gate := e.options.ClusterVersion()
	switch {
	case gate.Current() >= clusterversion.V6:
	case c.longestConcat > maxOldConcat:
		feature := fmt.Sprintf("joining more than %d values with '..' in one expression", maxOldConcat)
		return gate.Check(feature, clusterversion.V6)
	case !fitsOldCompiler(source):
		return gate.Check("Lua code of this size", clusterversion.V6)
	}
	return nil
}

// fitsOldCompiler repeats the estimate by which release 0.5.0 decides whether to compile source.
func fitsOldCompiler(source string) bool {
	const (
		limit       = 80 << 20
		perByte     = 6
		perToken    = 600
		perBlock    = 3 << 10
		perFunction = 24 << 10
	)
	cost := sumTokens(source, 2*perFunction+perByte*len(source), limit, func(kind int) int {
		switch kind {
		case parse.TFunction, parse.TBreak:
			return perToken + perFunction
		case '=', parse.TDo, parse.TRepeat, parse.TIn, parse.TThen:
			return perToken + perBlock
		}
		return perToken
	})
	return cost <= limit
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
