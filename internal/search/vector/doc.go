// Package vector finds the vectors that are nearest to a query. An Index serves one VECTOR field
// of a search index, and knows documents only by their numbers.
//
//	x := vector.New(vector.Options{Dimension: 2, Metric: vector.L2, KeepVectors: true})
//	x.Set(7, []float64{3, 4})
//	q := vector.Query{Vector: []float64{0, 0}, Spend: meter.Work, Order: cmp.Compare[uint32]}
//	hits := x.Nearest(q, 10) // document 7, distance 25
//
// # Codes
//
// The index stores each vector as a code with one byte for each component (scalar quantization).
// Codes are small and fast to compare, but their distances are only estimates. So each code also
// records its rounding error, which gives a lower bound for the true distance. A search loads the
// full vector of each document that this bound cannot rule out (re-ranking). Therefore:
//
//   - Every reported distance is computed from the full vectors.
//   - Within is exact. So is Nearest in an index without a graph.
//
// # The graph
//
// With Options.M, Nearest walks through a graph instead of comparing all codes, and may miss a
// neighbour. The graph is the lowest layer of HNSW (Malkov and Yashunin, "Efficient and robust
// approximate nearest neighbor search using Hierarchical Navigable Small World graphs", 2016).
// A sample of √n nodes replaces the upper layers, so there are no levels, no random numbers and
// no entry point that could be deleted.
//
// Set is cheap, because it leaves the graph to Link, which the owner calls in the
// background. Searches never wait for it: they compare the unlinked vectors one by one, and pass
// through deleted nodes without returning them.
//
// Zero vectors, which often stand in for missing embeddings, stay outside the graph, and each search
// compares them directly. With L2 they are nearer to a vector than most others, so they would
// replace all its long links.
//
// The walk ignores filters, and keeps more candidates instead. If a filter leaves few documents,
// or the walk finds too few of them, the search compares exactly those documents.
//
// # Concurrency and determinism
//
// Any number of goroutines may search together. Set and Link need exclusive access.
//
// The same calls give the same results on all processors. Dot products of codes are integers.
// Products of floats are converted explicitly, as in float64(a*b), which keeps the compiler from
// fusing them with an addition on arm64.
package vector
