package node

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	clusterstatus "github.com/prakashpandey/vegadb/internal/cluster/status"
)

// This file manages the optional dictionary that the node uses to compress values in memory. The
// node keeps a copy of the configured dictionary in its data directory, because without it the data
// may no longer fit in memory after a restart.

// openDictionary sets Options.Compression from the configured dictionary. Snapshots and the log do
// not depend on the dictionary, which affects only memory use. An unusable dictionary file
// therefore never prevents startup: the node falls back to the copy in its data directory, and then
// to compression without a dictionary.
func (n *Node) openDictionary() {
	o := &n.opts
	if o.DictionaryFile == "" {
		return
	}
	var err error
	n.dictionary, err = compression.ReadDictionary(cmp.Or(o.SettingsFS, vfs.OS()), o.DictionaryFile)
	if err != nil {
		fallback := "compresses without a dictionary, which needs more memory"
		n.dictionary = n.dictionaryCopy()
		if n.dictionary != nil {
			fallback = "uses the copy in its data directory"
		}
		n.dictionaryProblem = fmt.Sprintf("cannot read its compression-dictionary (%v), and %s", err, fallback)
		n.logger.Warn("this node " + n.dictionaryProblem + "; restore the file before the next restart")
	}
	o.Compression = compression.New()
	if n.dictionary != nil {
		o.Compression = n.dictionary.Codec()
		n.logger.Info("compression is " + n.Compression())
	}
}

// dictionaryCopy returns the copy of the dictionary in the data directory, or nil if there is no
// usable copy.
func (n *Node) dictionaryCopy() *compression.Dictionary {
	if n.dir == nil {
		return nil
	}
	dictionary, err := n.dir.Dictionary()
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		n.logger.Warn("the copy of the compression dictionary is unusable", "err", err)
	}
	return dictionary
}

// saveDictionary updates the copy of the dictionary in the data directory. It must be called only
// after the data has been loaded, because the operator needs the previous dictionary if the data
// does not fit with the new settings.
func (n *Node) saveDictionary() {
	if n.dictionaryProblem != "" {
		// The copy may be the only one left, even if it could not be read this time.
		return
	}
	if err := n.dir.KeepDictionary(n.dictionary); err != nil {
		n.logger.Warn("cannot update the copy of the compression dictionary; the next startup tries again", "err", err)
	}
}

// Compression describes how the node compresses values, as a phrase that follows "compression is". Nodes with the
// same result need the same memory for the same data.
func (n *Node) Compression() string {
	switch {
	case n.dictionary != nil:
		return "using dictionary " + n.dictionary.ID()
	case n.opts.Compression != nil:
		return "using no dictionary"
	}
	return clusterstatus.CompressionOff
}

// compressionAdvice explains how compression may have contributed to ErrDataDoesNotFit, and what to do about it.
func (n *Node) compressionAdvice() string {
	state := "compression is " + n.Compression()
	previous := n.dictionaryCopy()
	switch {
	case previous != nil && (n.dictionary == nil || previous.ID() != n.dictionary.ID()):
		return fmt.Sprintf("%s, but the data last fit with dictionary %s: to use that again, set "+
			"--compression-dictionary %s", state, previous.ID(), n.dir.DictionaryPath())
	case n.dictionary == nil && n.dictionaryProblem != "":
		return "this node " + n.dictionaryProblem + ": restore the file, copy DICTIONARY from the data directory of " +
			"another node, or train a new one with 'vega-client dictionary --from BACKUP FILE'"
	case n.opts.Compression == nil:
		return state + ": if the node used it before, or holds mostly text, try --compression"
	}
	return state
}
