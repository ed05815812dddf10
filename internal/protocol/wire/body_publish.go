package wire

// PublishBody is the body of PUBLISH: a message for the clients that are connected to the node and
// have subscribed to its channel.
//
//	0  u32 length of the channel's name
//	4  the name
//	   the message
//
// The reply's body is an Int: how many clients the node has sent the message to.
type PublishBody struct {
	Channel, Message []byte
}

// AppendPublish appends the body of PUBLISH.
func AppendPublish[K, V Bytes](dst []byte, channel K, message V) []byte {
	return append(AppendSized(dst, channel), message...)
}

// Decode reads and validates the body. Channel and Message point into it.
func (p *PublishBody) Decode(body []byte, lim *Limits) error {
	if len(body) < 4 {
		return ErrTruncated
	}
	size := le.Uint32(body)
	if body = body[4:]; uint64(size) > uint64(len(body)) {
		return ErrTruncated
	}
	p.Channel = body[:size]
	p.Message = body[size:]
	return CheckKey(p.Channel, lim)
}
