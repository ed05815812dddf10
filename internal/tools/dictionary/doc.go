// Package dictionary trains a compression dictionary on a sample of the data, and estimates how much memory
// compression would save. It implements vega-client dictionary.
//
//	sample := dictionary.NewSample(dictionary.SampleBytes)
//	err := sample.ReadCluster(ctx, db) // or ReadBackup, or ReadSnapshot
//	report, err := sample.Train(ctx)
//
// # Sampling
//
// Every entry of a snapshot is sampled with the same probability, and a large collection arrives as many entries. So
// each shape of data has the same share of the sample as of the whole data set. Whenever the sample outgrows its
// limit, the probability is lowered. Memory use and the time for training therefore do not depend on the data size.
//
// # The estimate
//
// The sample is loaded into real tables, with and without compression, and their sizes are scaled up to the exact
// number of bytes that each group of keys has in the whole data set. A quarter of each group is held out from training,
// and only that quarter is used to measure the gain of the dictionary. The result describes freshly loaded data, as
// after a restart, and does not include search indexes.
//
// # Privacy
//
// A dictionary is a concatenation of byte runs, each of which occurs as a whole in at least [MinValues] values. That
// keeps out a token that belongs to one session, but not an address that appears in eight orders. A value is a string,
// a whole small collection, or an element of a large collection.
package dictionary
