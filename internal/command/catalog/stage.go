package catalog

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// errNotStaged has the code of an error that a new attempt can fix. It is shared, so never change it.
var errNotStaged = resp.NewError("TRYAGAIN",
	"the staged value has expired, is invalid, or was removed by a flush or another client")

func doStage(c *command.Call) {
	sum, ok := resp.ParseInt(c.Args[3])
	switch {
	case !ok:
		c.W.Error(command.ErrSyntax)
	case command.Stage(c, c.Args[2], sum, c.Args[4]):
		c.W.OK()
	default:
		c.W.Error(errNotStaged)
	}
}

func doInstall(c *command.Call) {
	key := c.Args[2]
	replace := resp.EqualFold(c.Args[5], "replace")
	sum, isSum := resp.ParseInt(c.Args[3])
	expireAt, isTime := resp.ParseInt(c.Args[4])
	hasCondition := replace || resp.EqualFold(c.Args[5], "nx")
	switch {
	case !isSum, !isTime, expireAt < 0, !hasCondition:
		c.W.Error(command.ErrSyntax)
	case sum == 0 || (!replace && c.Peek(key) != nil):
		command.Install(c, key, 0, 0) // it only discards
		c.W.Int(0)
	case command.Install(c, key, sum, expireAt):
		c.W.Int(1)
	default:
		c.W.Error(errNotStaged)
	}
}
