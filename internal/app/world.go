//go:build !faultfs || !unix

package app

import "github.com/prakashpandey/vegadb/internal/node"

// enterWorld does nothing: the node uses the disk and the clock of the machine.
func (n *Node) enterWorld(*node.Options) error { return nil }
