package node

import "github.com/prakashpandey/vegadb/internal/cluster/nodeapi"

// Errors that front ends use, too. Package nodeapi documents them.
var (
	ErrNotClustered = nodeapi.ErrNotClustered
)
