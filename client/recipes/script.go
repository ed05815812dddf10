package recipes

import (
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/client"
)

// eval runs one of this package's scripts. They return no errors of their own, so a failure is reported
// as that of the command inside the script, such as client.ErrWrongType.
func eval(ctx context.Context, db *client.Client, args ...any) (any, error) {
	reply, err := db.Do(ctx, "EVAL", args...)
	if e, ok := errors.AsType[*client.Error](err); ok {
		return nil, e.CommandError()
	}
	return reply, err
}
