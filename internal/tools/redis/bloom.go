package redis

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

var errBloomDefaults = errors.New("BF.ADD would create different Bloom filters in VegaDB: use BF.RESERVE " +
	"in your applications, and reset that setting to its default")

// checkBloomDefaults verifies that a Redis server's Bloom filters can be replicated to VegaDB.
// BF.ADD creates a missing filter with the server's default error rate, capacity and expansion
// factor, which are configurable in Redis but fixed in VegaDB (0.01, 100 and 2). A replica receives
// only the command, so if the server overrides a default, VegaDB would create a different filter,
// and checkBloomDefaults returns an error.
//
// A server that hides these settings, as hosted services do, passes the check.
func (c *Conn) checkBloomDefaults() error {
	settings, err := c.Do("CONFIG", "GET", "bf-*")
	// A permanent error means that CONFIG is disabled or not permitted, which is treated as having
	// no such settings.
	if err != nil && !IsPermanent(err) {
		return err
	}
	pairs := settings.Elements
	if len(pairs) == 0 { // before Redis 8, the settings are loadmodule arguments
		modules, _ := c.Modules()
		pairs = modules["bf"]
	}
	for i := 1; i < len(pairs); i += 2 {
		name := string(pairs[i-1].Bulk)
		value := string(pairs[i].Bulk)
		if same, known := rdb.IsBloomDefault(name, value); known && !same {
			return fmt.Errorf("the server sets %s to %s, so %w", name, value, errBloomDefaults)
		}
	}
	return nil
}
