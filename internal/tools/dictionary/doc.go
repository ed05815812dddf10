// Package dictionary trains a compression dictionary on a sample of the data, and estimates how
// much memory compression would save. It implements vega-client dictionary.
//
//	sample := dictionary.NewSample(dictionary.SampleBytes)
//	err := sample.ReadCluster(ctx, db) // or ReadBackup, or ReadSnapshot
//	report, err := sample.Train(ctx)
//
// # Sampling
//
// Every snapshot entry is sampled with the same probability, and a large collection is stored as
// many entries. Each kind of data therefore makes up the same share of the sample as of the whole
// data set. Whenever the sample outgrows its size limit, the probability is lowered, so memory use
// and training time do not depend on the size of the data set.
//
// # Estimation
//
// The sample is loaded into real tables, with and without compression. The measured sizes are then
// scaled up by the exact number of bytes in each group of keys (keys with the same type and
// prefix). A quarter of each group is held out from training, and only that quarter is used to
// measure the dictionary's benefit. The estimate applies to freshly loaded data, as after a
// restart, and does not include search indexes.
//
// # Privacy
//
// A dictionary is a concatenation of byte runs copied from the data, each of which occurs in full
// in at least [MinValues] values. This excludes a token that belongs to a single session, but not
// an address that appears in eight orders. For this purpose, a value is a string, an entire small
// collection, or one element of a large collection.
package dictionary
