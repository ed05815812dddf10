package stats

// SearchIndex holds the statistics of one search index (created with FT.CREATE) on one node. The
// figures cover all replicas on that node.
type SearchIndex struct {
	Database  int     `json:"database" label:"database"`
	Name      string  `json:"name" label:"index"` // non-printable bytes are escaped as in Go
	Documents int64   `json:"documents" metric:"search_index_documents" help:"Documents of a search index in this node's replicas."`
	Bytes     int64   `json:"bytes" metric:"search_index_bytes" help:"Estimated memory of a search index. It counts against the memory limit."`
	Backlog   int64   `json:"backlog" metric:"search_index_backlog" help:"Changed keys that a search index has not read yet. The next search waits for them."`
	Progress  float64 `json:"progress" metric:"search_index_scanned_ratio" help:"Progress of building a search index, 0 to 1."`
	Failed    bool    `json:"failed" metric:"search_index_failed" help:"1 while a search index is incomplete because it does not fit into memory."`
}
