// Package vector implements nearest neighbor search. An Index holds the vectors of one VECTOR field
// in a search index, and identifies documents only by number.
//
//	x := vector.New(vector.Options{Dimension: 2, Metric: vector.L2, KeepVectors: true})
//	x.Set(7, []float64{3, 4})
//	q := vector.Query{Vector: []float64{0, 0}, Spend: meter.Work, Order: cmp.Compare[uint32]}
//	hits := x.Nearest(q, 10) // document 7, distance 25
//
// # Codes
//
// The index stores each vector as a code, which has one byte per component (scalar quantization).
// Codes are small and fast to compare, but the distance between two codes is only an estimate. Each
// code therefore also records its rounding error, from which a search can compute a lower bound on
// the true distance. The search then loads the full vector of every document that this bound does
// not rule out, a step known as re-ranking. As a result:
//
//   - Every reported distance is computed from the full vectors.
//   - Within is always exact, and Nearest is exact if the index does not have a graph.
//
// # The graph
//
// If Options.M is set, Nearest walks a proximity graph instead of comparing the query with every
// code, and may therefore miss a neighbor. The graph is the bottom layer of HNSW (Malkov and
// Yashunin, "Efficient and robust approximate nearest neighbor search using Hierarchical Navigable
// Small World graphs", 2016). Instead of descending through upper layers, a walk starts from a
// sample of √n nodes. This avoids levels, random numbers, and a single entry point that could be
// deleted.
//
// Set is cheap because it does not update the graph. The owner of the index does that by calling
// Link in the background. Searches never wait for Link. They compare the query with each vector
// that is not linked yet, and they traverse deleted nodes without returning them.
//
// Zero vectors, which applications often use as placeholders for missing embeddings, are kept out
// of the graph and compared directly in every search. Under L2, a zero vector is closer to any
// given vector than most other vectors are, so it would displace all of that vector's long-range
// links.
//
// The walk ignores filters and compensates by keeping more candidates. If a filter allows only a
// few documents, or if the walk finds too few allowed ones, the search falls back to scanning the
// allowed documents.
//
// # Concurrency and determinism
//
// Any number of goroutines may search concurrently. Set and Link require exclusive access.
//
// The same sequence of calls produces the same results on every processor. Dot products of codes
// are computed with integers. Floating-point products are wrapped in an explicit conversion, as in
// float64(a*b), which prevents the compiler from fusing the multiplication with an addition on
// arm64.
package vector
