package pipeline

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
)

// This file supplies nodes with the sources of scripts.
//
// A client may send EVAL once and EVALSHA from then on, as if it talked to one server. The two can
// reach different nodes, however. A single EVALSHA is sent as it is, and resent as an EVAL if the
// node reports that the script is missing. A transaction or bundle cannot be resent, because its
// other commands would already have run, so it includes the sources from the start.

// withSources returns commands with the first EVALSHA of each script replaced by an EVAL, if this
// server has the source. It does not modify its argument.
func (p *Pipeline) withSources(commands []request.Command) (result []request.Command, changed bool) {
	var supplied map[string]bool
	result = commands
	for i, cmd := range commands {
		if !cmd.Spec.Has(command.ScriptByDigest) || supplied[string(cmd.Args[1])] {
			continue
		}
		eval, ok := p.env.WithSource(&commands[i])
		if !ok {
			continue
		}
		if !changed {
			supplied = map[string]bool{}
			result = slices.Clone(commands)
			changed = true
		}
		supplied[string(cmd.Args[1])] = true
		result[i] = eval
	}
	return result, changed
}

// addSources applies withSources to a call, and reports whether that changed it.
func (p *Pipeline) addSources(c *Call) bool {
	commands, changed := p.withSources(c.Commands)
	if changed {
		c.Replace(commands)
		p.countBytes(c)
	}
	return changed
}

// supplyScript handles an EVALSHA whose script the node lacks. It reports whether it has turned the
// call into an EVAL.
func (p *Pipeline) supplyScript(c *Call) bool {
	p.streams.missingScriptAt = p.now
	return p.addSources(c)
}

// expectMissingScript wraps a streamed EVALSHA in a transaction if a node has recently lacked a
// script. On its own, a missing script interrupts its stream, so that the call can be resent before
// its successors run. Inside a transaction, NOSCRIPT is an ordinary reply and the stream continues.
func (p *Pipeline) expectMissingScript(c *Call) {
	const recently = time.Second
	isByDigest := c.Form == forward.Single && c.Commands[0].Spec.Has(command.ScriptByDigest)
	if isByDigest && p.now.Sub(p.streams.missingScriptAt) < recently {
		c.Form = forward.Transaction
		p.addSources(c)
	}
}

func (p *Pipeline) isSlowToCompile(commands []request.Command) bool {
	for i := range commands {
		if cmd := &commands[i]; cmd.Spec.Has(command.ScriptBySource) && p.env.IsSlowToCompile(cmd) {
			return true
		}
	}
	return false
}
