package world

import "github.com/prakashpandey/vegadb/internal/base/mutant"

// clusterFeatures are settings of the nodes, and things that an operator does.
var clusterFeatures = []feature{}

// clusterMutants are the flags of the runs that find a bug of the nodes fastest.
var clusterMutants = map[mutant.Bug]string{
	mutant.EarlyAck: "-faults power -every-ms 400",
}
