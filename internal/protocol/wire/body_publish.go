package wire

// PublishBody is the body of a PUBLISH request, which sends a message to the node's clients that
// are subscribed to a channel. It is encoded as follows:
//
//	0  u32 length of the channel name
//	4  channel name, followed by the message
//
// The reply body is the number of clients to which the node sent the message (see DecodeInt).
type PublishBody struct {
	Channel, Message []byte
}

// AppendPublish appends the body of a PUBLISH request to dst.
func AppendPublish[K, V Bytes](dst []byte, channel K, message V) []byte {
	return append(AppendSized(dst, channel), message...)
}

// Decode parses and validates body. Channel and Message alias body.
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
