package catalog

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// errNotStaged is returned when the staged value is missing or does not match the checksum. Its
// code is TRYAGAIN because staging the value again from the beginning can succeed. The error is
// shared, so it must not be modified.
var errNotStaged = resp.NewError("TRYAGAIN",
	"the staged value has expired, is invalid, or was removed by a flush or another client")

// doStage executes "VEGA STAGE key checksum chunk". A large value is uploaded in chunks to a hidden
// staging key, where it remains invisible until VEGA INSTALL. checksum covers the preceding chunks,
// and is 0 for the first one; see command.Stage.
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

// doInstall executes "VEGA INSTALL key checksum expiry NX|REPLACE", which atomically sets key to
// the staged value. It replies with 1 on success. If the checksum is 0, or NX is given and the key
// exists, it discards the staged value and replies with 0.
func doInstall(c *command.Call) {
	key := c.Args[2]
	replace := resp.EqualFold(c.Args[5], "replace")
	sum, sumOK := resp.ParseInt(c.Args[3])
	expireAt, expiryOK := resp.ParseInt(c.Args[4])
	hasCondition := replace || resp.EqualFold(c.Args[5], "nx")
	switch {
	case !sumOK, !expiryOK, expireAt < 0, !hasCondition:
		c.W.Error(command.ErrSyntax)
	case sum == 0 || (!replace && c.Peek(key) != nil):
		command.Install(c, key, 0, 0) // discards the staged value
		c.W.Int(0)
	case command.Install(c, key, sum, expireAt):
		c.W.Int(1)
	default:
		c.W.Error(errNotStaged)
	}
}
