package redis

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

var errBloomDefaults = errors.New("BF.ADD would create different Bloom filters in VegaDB: use BF.RESERVE " +
	"in your applications, and reset that setting to its default")

// checkBloomDefaults returns an error if the server overrides the defaults that BF.ADD uses to
// create a filter. A replica receives only the command, so it would create a different filter. A
// server that hides these settings, as hosted services do, passes the check.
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
