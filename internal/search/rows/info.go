package rows

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// OutOfMemory is the progress value reported for an index that does not fit in memory.
const OutOfMemory = -1

// WriteInfo writes the reply to FT.INFO. progress is the fraction of keys, from 0 to 1, that have
// been indexed since the index build started, or OutOfMemory.
//
// The first 27 fields must stay in the same order as in Redis, because node-redis 4 reads them by
// position. Statistics that describe Redis's internal data structures are reported as 0.
func WriteInfo(w *resp.Writer, name string, s *schema.Schema, summary index.Summary, progress float64) {
	const megabyte = 1 << 20

	definition := []any{"key_type", "HASH", "prefixes", s.Prefixes}
	if s.JSON {
		definition[1] = "JSON"
	}
	if s.Language != "english" {
		definition = append(definition, "default_language", s.Language)
	}
	definition = append(definition, "default_score", s.Score)
	if s.ScoreField != "" {
		definition = append(definition, "score_field", s.ScoreField)
	}
	definition = append(definition, "indexes_all", "false")

	status := "OK"
	if progress == OutOfMemory {
		status = "OOM failure"
	}
	fields := []any{
		"index_name", name,
		"index_options", s.Options,
		"index_definition", func() { w.Pairs(definition...) },
		"attributes", func() {
			w.Array(len(s.Fields))
			for _, f := range s.Fields {
				writeAttribute(w, f)
			}
		},
		"num_docs", summary.Documents,
		"max_doc_id", summary.Documents,
		"num_terms", summary.Terms,
		"num_records", summary.Records,
		"inverted_sz_mb", float64(summary.Bytes-summary.VectorBytes) / megabyte,
		"vector_index_sz_mb", float64(summary.VectorBytes) / megabyte,
		"total_inverted_index_blocks", 0,
		"offset_vectors_sz_mb", 0.0,
		"doc_table_size_mb", 0.0,
		"sortable_values_size_mb", 0.0,
		"key_table_size_mb", 0.0,
		"tag_overhead_sz_mb", 0.0,
		"text_overhead_sz_mb", 0.0,
		"total_index_memory_sz_mb", float64(summary.Bytes) / megabyte,
		"geoshapes_sz_mb", 0.0,
		"records_per_doc_avg", float64(summary.Records) / float64(max(1, summary.Documents)),
		"bytes_per_record_avg", 0.0,
		"offsets_per_term_avg", 0.0,
		"offset_bits_per_record_avg", 0.0,
		"hash_indexing_failures", summary.Failures,
		"total_indexing_time", 0.0,
		// The value is 1 while the index is being built, and 0 otherwise.
		"indexing", int(truthOf(0 <= progress && progress < 1).number),
		"percent_indexed", max(progress, 0),
		"Index Errors", func() {
			w.Pairs("indexing failures", summary.Failures,
				"last indexing error", cmp.Or(summary.LastError, "N/A"),
				"last indexing error key", cmp.Or(summary.LastErrorKey, "N/A"),
				"background indexing status", status)
		},
	}
	if s.StopWords != nil {
		fields = append(fields, "stopwords_list", s.StopWords)
	}
	w.Pairs(fields...)
}

// writeAttribute writes one element of the "attributes" list, which describes a schema field. The
// field's flags are a nested list in RESP3, and are appended to the name-value pairs in RESP2.
func writeAttribute(w *resp.Writer, f schema.Field) {
	pairs := []any{"identifier", f.Path, "attribute", f.Name, "type", f.Kind}
	switch v := f.Vector; f.Kind {
	case schema.Text:
		pairs = append(pairs, "WEIGHT", f.Weight)
	case schema.Tag:
		pairs = append(pairs, "SEPARATOR", f.Separator)
	case schema.Vector:
		pairs = append(pairs, "algorithm", v.Algorithm, "data_type", v.Type, "dim", v.Dimension,
			"distance_metric", v.Metric)
		if v.Algorithm == "HNSW" {
			pairs = append(pairs, "M", v.M, "ef_construction", v.EFConstruction)
		}
	}
	keepsCase := f.Unnormalized || f.CaseSensitive || f.Kind == schema.Numeric
	flags := namesIf(
		flag{"CASESENSITIVE", f.CaseSensitive},
		flag{"SORTABLE", f.Sortable},
		flag{"UNF", f.Sortable && keepsCase},
		flag{"NOSTEM", f.NoStem},
		flag{"NOINDEX", f.NoIndex},
		flag{"WITHSUFFIXTRIE", f.SuffixTrie},
		flag{"INDEXEMPTY", f.IndexEmpty},
		flag{"INDEXMISSING", f.IndexMissing})
	if w.Proto == 3 {
		w.Pairs(append(pairs, "flags", flags)...)
		return
	}
	for _, name := range flags {
		pairs = append(pairs, name)
	}
	w.List(pairs...)
}
