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
		if lines := bytes.Count(buffer[:n], []byte("\n")); err != nil || lines > readAheadLines {
			t.Fatalf("read %d lines at once: %v", lines, err)
		}
		received = append(received, buffer[:n]...)
	}
	if string(received) != sent {
		t.Errorf("received %d bytes that differ from the %d sent", len(received), len(sent))
	}
}
