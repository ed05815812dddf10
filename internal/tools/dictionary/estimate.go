package dictionary

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file estimates how much memory compression would save. Keys are grouped by type and prefix.
// The sampled entries of each group are loaded into a store.Table, the structure that holds a
// server's data, and its measured size is scaled up to the whole group. A quarter of each group is
// held out from training, so that the dictionary is evaluated on values that it has not seen.
//
// For example, suppose that a group holds 100 MB and that its sample compresses to 0.6 bytes of
// memory per byte of data. The estimate is then 60 MB. If the dictionary halves the compressed size
// of the held-out entries, the estimate with the dictionary is 30 MB.

// A Report is the result of training.
type Report struct {
	Estimate                               // totals for all keys
	Groups         []Group                 `json:"groups"` // largest first
	TrainingValues int                     `json:"training_values"`
	Dictionary     *compression.Dictionary `json:"-"` // nil if a dictionary would save less than 1%
}

// An Estimate predicts the memory, in bytes, that a set of keys uses in one replica.
type Estimate struct {
	Keys           int64 `json:"keys"`
	Plain          int64 `json:"plain_bytes"`
	Compressed     int64 `json:"compressed_bytes"`
	WithDictionary int64 `json:"with_dictionary_bytes"`
}

// A Group is the estimate for the keys that share a type and a prefix. The empty prefix stands for
// all remaining keys of that type.
type Group struct {
	Type   string `json:"type"`
	Prefix string `json:"prefix"`
	Estimate
}

// A stratum is the part of the sample that belongs to one Group.
type stratum struct {
	totals
	all, heldOut []*store.Entry
}

// Train builds a dictionary from the sample and estimates the memory use of all entries that were
// read. It returns an error if ctx is canceled or an entry is corrupt.
func (s *Sample) Train(ctx context.Context) (*Report, error) {
	const holdOutEvery = 4
	strata, stratumOf := s.stratify()
	var values [][]byte
	var err error
	for i := range s.entries {
		e := &s.entries[i].Entry
		g := stratumOf[s.entries[i].group]
		if len(g.all)%holdOutEvery == 0 {
			g.heldOut = append(g.heldOut, e)
		} else if values, err = appendValues(values, e); err != nil {
			return nil, err
		}
		g.all = append(g.all, e)
	}
	content, err := train(ctx, values)
	if err != nil {
		return nil, err
	}
	r := &Report{Groups: []Group{}, TrainingValues: len(values)}
	trained := compression.New()
	if len(content) >= compression.MinDictionaryBytes {
		r.Dictionary, err = compression.NewDictionary(content)
		if err != nil {
			return nil, err
		}
		trained = r.Dictionary.Codec()
	}
	for name, g := range strata {
		e, err := g.estimate(trained)
		if err != nil {
			return nil, err
		}
		r.Groups = append(r.Groups, Group{types.Table().TypeName(name.kind), name.prefix, e})
		r.Keys += e.Keys
		r.Plain += e.Plain
		r.Compressed += e.Compressed
		r.WithDictionary += e.WithDictionary
	}
	slices.SortFunc(r.Groups, func(a, b Group) int {
		return cmp.Or(cmp.Compare(b.Plain, a.Plain), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Prefix, b.Prefix))
	})
	if r.Compressed-r.WithDictionary <= r.Compressed/100 {
		r.Dictionary = nil
	}
	return r, nil
}

// stratify merges the groups that hold less than 2% of the data into a single group per type. It
// returns the resulting strata by name, and a map from each original group to its stratum.
func (s *Sample) stratify() (strata, stratumOf map[groupName]*stratum) {
	var total int64
	for _, t := range s.groups {
		total += t.bytes + t.oversized
	}
	strata = map[groupName]*stratum{}
	stratumOf = map[groupName]*stratum{}
	for original, t := range s.groups {
		name := original
		if t.bytes+t.oversized < total/50 {
			name.prefix = ""
		}
		g := cmp.Or(strata[name], new(stratum))
		g.keys += t.keys
		g.bytes += t.bytes
		g.oversized += t.oversized
		strata[name] = g
		stratumOf[original] = g
	}
	return strata, stratumOf
}

// estimate extrapolates the memory use of the sampled entries to the whole group. If no entries
// were sampled, it assumes that compression saves nothing.
func (g *stratum) estimate(trained *compression.Codec) (e Estimate, err error) {
	// perWeight loads entries into a table, and returns their memory per unit of weight, which
	// approximates their uncompressed size.
	perWeight := func(entries []*store.Entry, codec *compression.Codec) float64 {
		if len(entries) == 0 || err != nil {
			return 1
		}
		table := store.New(store.Options{Stripes: 1, Memory: store.NewMemory(0).Compressing(codec)})
		defer table.Close()
		empty := table.Stats().Data
		var sum int64
		var previousKey []byte
		for _, sampled := range entries {
			entry := *sampled
			// A large collection is stored as one FirstPart entry followed by NextPart entries,
			// each of which is sampled independently.
			if entry.Part == store.NextPart && !bytes.Equal(entry.Key, previousKey) {
				entry.Part = store.FirstPart // the earlier parts were not sampled
			}
			err = cmp.Or(err, table.Load(&entry))
			sum += weight(&entry)
			previousKey = entry.Key
		}
		return float64(max(table.Stats().Data-empty, 1)) / float64(sum)
	}
	// Entries too large to sample are assumed not to shrink.
	scale := func(perWeight float64) int64 { return g.oversized + int64(perWeight*float64(g.bytes)) }

	basic := compression.New()
	compressed := perWeight(g.all, basic)
	// gain is the size with the dictionary relative to the size without it. It is measured on the
	// held-out entries only, and then applied to the whole group.
	gain := perWeight(g.heldOut, trained) / perWeight(g.heldOut, basic)
	e = Estimate{
		Keys: g.keys, Plain: scale(perWeight(g.all, nil)),
		Compressed: scale(compressed), WithDictionary: scale(compressed * gain),
	}
	return e, err
}
