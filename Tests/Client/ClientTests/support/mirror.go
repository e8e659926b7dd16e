// Responds to a POST with as many bytes as it has read, over TLS on loopback. Prints its port.
//
// usage: mirror CERTIFICATE KEY
package main

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
)

func mirror(response http.ResponseWriter, request *http.Request) {
	left, err := io.Copy(io.Discard, request.Body)
	for block := make([]byte, 1<<20); left > 0 && err == nil; left -= int64(len(block)) {
		if left < int64(len(block)) {
			block = block[:left]
		}
		_, err = response.Write(block)
	}
}

func main() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr().(*net.TCPAddr).Port)
	log.Fatal(http.ServeTLS(listener, http.HandlerFunc(mirror), os.Args[1], os.Args[2]))
}
