package frontend

import (
	"bytes"
	"strings"
	"testing"
)

func TestLinesBehindARequestArriveInSmallPortions(t *testing.T) {
	sent := "GET / HTTP/1.1\r\n\r\n" + strings.Repeat("a:\n", 3000)
	client := strings.NewReader(sent)
	buffer := make([]byte, readAheadBytes)
	var f framing
	var received []byte
	for len(received) < len(sent) {
		n, err := f.read(client, buffer)
		lines := bytes.Count(buffer[:n], []byte("\n"))
		if err != nil {
			t.Fatal(err)
		}
		if lines > readAheadLines {
			t.Fatalf("lines read at once = %v, want at most %v", lines, readAheadLines)
		}
		received = append(received, buffer[:n]...)
	}
	if string(received) != sent {
		t.Errorf("received %d bytes that differ from the %d sent", len(received), len(sent))
	}
}
