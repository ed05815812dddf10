package redis

import (
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Errors of RESP commands, with the texts of Redis. They are shared, so never change them.
var (
	errNoAuth        = &resp.Error{Code: "NOAUTH", Text: "Authentication required."}
	errWrongPassword = &resp.Error{Code: "WRONGPASS", Text: "invalid username-password pair or user is disabled."}
	// errHelloNoAuth is the reply to a HELLO without the necessary AUTH.
	errHelloNoAuth = &resp.Error{
		Code: "NOAUTH",
		Text: "HELLO must be called with the client already authenticated, " +
			"otherwise the HELLO <proto> AUTH <user> <pass> option can be used to " +
			"authenticate the client and select the RESP protocol version at the same time",
	}

	errNoPassword = &resp.Error{
		Code: "ERR",
		Text: "AUTH <password> called without any password configured for the default user. " +
			"Are you sure your configuration is correct?",
	}
	errClientName = &resp.Error{
		Code: "ERR",
		Text: "Client names cannot contain spaces, newlines or special characters.",
	}
)
