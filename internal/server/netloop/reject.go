package netloop

import (
	"crypto/tls"
	"net"
	"sync"
	"time"
)

const (
	// maxTLSRejections is the number of rejected clients per lingerTime that may learn the reason
	// from a port with TLS. Each needs a handshake, which a flood must not be able to multiply.
	maxTLSRejections = 32
	// rejectionTimeout is how long a rejected client has to complete its handshake and accept the
	// reason.
	rejectionTimeout = 2 * time.Second
)

// A rejecter tells clients why the host has rejected their connections.
type rejecter struct {
	tls   *tls.Config   // nil if the port does not use TLS
	slots chan struct{} // a semaphore that limits the number of rejections in progress
}

func newRejecter(o *Options) rejecter {
	limit := o.MaxLingering
	if o.TLS != nil {
		limit = min(limit, maxTLSRejections)
	}
	return rejecter{tls: o.TLS, slots: make(chan struct{}, limit)}
}

// reject sends text to a client and closes the connection, on a new goroutine of wg. If too many
// clients are being rejected, it closes the connection immediately.
func (r rejecter) reject(raw net.Conn, text []byte, wg *sync.WaitGroup) {
	select {
	case r.slots <- struct{}{}:
	default:
		raw.Close()
		return
	}
	wg.Go(func() {
		defer raw.Close()
		r.send(raw, text)
		if r.tls == nil {
			<-r.slots
		} else {
			time.AfterFunc(lingerTime, func() { <-r.slots })
		}
	})
}

// send writes text, after a handshake if the client begins one, and waits until it has been read.
func (r rejecter) send(raw net.Conn, text []byte) {
	raw.SetDeadline(time.Now().Add(rejectionTimeout))
	conn := raw
	if r.tls != nil {
		secure := tls.Server(raw, r.tls)
		if err := secure.Handshake(); err == nil {
			conn = secure
		} else if !isPlaintext(err) {
			return
		}
	}
	if _, err := conn.Write(text); err == nil {
		lingerUntilClosed(conn, raw)
	}
}
