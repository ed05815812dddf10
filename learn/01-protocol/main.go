// Step 1 writes two requests into one stream, and reads them back although the bytes arrive one by one.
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

	network := iotest.OneByteReader(&stream) // TCP is allowed to do this.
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
