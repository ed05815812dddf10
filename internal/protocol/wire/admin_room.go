package wire

// RoomStatus describes the replicas for which the nodes lack memory or disk space. It is empty until
// all nodes run release 0.6.0, and it assumes that a node that did not respond has enough room.
type RoomStatus struct {
	// Repairs is set if partitions have too few replicas, and no node has room for more.
	Repairs *Shortage `json:"repairs,omitempty"`
	// Drains is set if replicas cannot leave the nodes that are being drained or removed.
	Drains *Shortage `json:"drains,omitempty"`
	// AfterLoss is set if enough nodes would remain to repair the loss of the node with the ID Lost, but
	// they lack the room. It is not evaluated while Repairs or Drains is set.
	AfterLoss *Shortage `json:"after_loss,omitempty"`
	Lost      string    `json:"lost,omitempty"`
	// BelowShare lists the IDs of the nodes that would receive more replicas if they had the room.
	BelowShare []string `json:"below_share,omitempty"`
}

// A Shortage lists partitions that have a replica that fits on no node, and one way to make them fit.
type Shortage struct {
	Partitions []int         `json:"partitions"`
	Missing    []MissingRoom `json:"missing,omitempty"`
}

// MissingRoom is the amount by which a node's memory limit and its free disk space would have to grow.
type MissingRoom struct {
	Node        string `json:"node"`
	MemoryBytes int64  `json:"memory_bytes,omitempty"`
	DiskBytes   int64  `json:"disk_bytes,omitempty"`
}
