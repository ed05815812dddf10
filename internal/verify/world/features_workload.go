package world

import "github.com/prakashpandey/vegadb/internal/base/mutant"

// workloadFeatures are things that the clients do besides reading and writing single keys.
var workloadFeatures = []feature{}

// workloadMutants are the flags of the runs that find a bug fastest, if it needs a workload.
var workloadMutants = map[mutant.Bug]string{}
