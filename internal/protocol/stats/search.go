package stats

// SearchIndex holds the statistics of one search index (created with FT.CREATE) on one node. The
// figures cover all replicas on that node.
type SearchIndex struct {
	Database  int     `json:"database" label:"database"`
	Name      string  `json:"name" label:"index"` // non-printable bytes are escaped as in Go
	Documents int64   `json:"documents" metric:"search_index_documents" help:"Number of documents in the search index, across this node's replicas."`
	Bytes     int64   `json:"bytes" metric:"search_index_bytes" help:"Estimated memory used by the search index. It counts toward the memory limit."`
	Backlog   int64   `json:"backlog" metric:"search_index_backlog" help:"Number of changed keys that the search index has not processed yet. The next search waits until they are indexed."`
	Progress  float64 `json:"progress" metric:"search_index_scanned_ratio" help:"Progress of building the search index, from 0 to 1."`
	Failed    bool    `json:"failed" metric:"search_index_failed" help:"1 if the search index is incomplete because it does not fit in memory, otherwise 0."`
}
