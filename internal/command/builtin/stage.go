package builtin

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file implements the two commands with which a client uploads a large value in chunks, and
// then makes it visible atomically:
//
//	VEGA STAGE key 0 chunk1           starts a new upload
//	VEGA STAGE key sum1 chunk2        sum1 is the checksum of chunk1
//	VEGA INSTALL key sum2 0 REPLACE   sum2 is the checksum of both chunks
//
// Each step presents the checksum of all earlier chunks, so a lost step or a competing client
// causes an error instead of an incorrect value.

// errNotStaged is returned when the staged value is missing or does not match the checksum. Its
// code is TRYAGAIN because staging the value again from the beginning can succeed. The error is
// shared, so it must not be modified.
var errNotStaged = resp.NewError("TRYAGAIN",
	"the staged value has expired, is invalid, or was removed by a flush or another client")

// doStage executes "VEGA STAGE key checksum chunk". It appends the chunk to a hidden staging key,
// which clients cannot read; see command.Stage.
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
// the staged value. expiry is in Unix milliseconds, or 0 for no expiry. The reply is 1 on success.
// If the checksum is 0, which cancels the upload, or if NX is given and the key exists, doInstall
// discards the staged value and replies with 0.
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
