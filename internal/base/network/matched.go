package network

// TLSRequiredText starts the error that a TLS port sends to a client that connects without TLS. Released clients
// match this phrase, so it must never change.
const TLSRequiredText = "this port requires TLS"
