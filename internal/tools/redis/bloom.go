package redis

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

var errBloomDefaults = errors.New("BF.ADD would create other Bloom filters in VegaDB: " +
	"use BF.RESERVE in your applications, and give that setting its default")

// checkBloomDefaults compares the settings with which BF.ADD creates a filter, because a replica
// gets only the command. It accepts a server that hides them, as hosted services do.
func (c *Conn) checkBloomDefaults() error {
	settings, err := c.Do("CONFIG", "GET", "bf-*")
	if err != nil && !IsPermanent(err) {
		return err
	}
	pairs := settings.Elements
	if len(pairs) == 0 { // before Redis 8, the module has only the arguments of loadmodule
		modules, _ := c.Modules()
		pairs = modules["bf"]
	}
	for i := 1; i < len(pairs); i += 2 {
		name := string(pairs[i-1].Bulk)
		value := string(pairs[i].Bulk)
		if same, known := rdb.IsBloomDefault(name, value); known && !same {
			return fmt.Errorf("it has %s %s, so %w", name, value, errBloomDefaults)
		}
	}
	return nil
}
