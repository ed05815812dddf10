// Step 1 writes two requests to a stream, and then reads them back while the bytes arrive one at a
// time.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log"
	"testing/iotest"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
)

func main() {
	log.SetFlags(0)
	var stream bytes.Buffer
	for _, request := range []protocol.Request{
		{Op: protocol.Put, Key: "sky", Value: "blue"},
		{Op: protocol.Get, Key: "sky"},
	} {
		if err := protocol.WriteFrame(&stream, request.Encode()); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Printf("stream: % x\n", stream.Bytes())

	network := iotest.OneByteReader(&stream) // TCP may deliver bytes this way too.
	for {
		payload, err := protocol.ReadFrame(network)
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			log.Fatal(err)
		}
		request, err := protocol.DecodeRequest(payload)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("frame of %d bytes: %v\n", len(payload), request)
	}
}
