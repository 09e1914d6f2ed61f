package frontend

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// However steadily an application reads, its kernel takes the bytes in large steps.
func TestDownloadAtTheDocumentedPaceFinishes(t *testing.T) {
	const step = 128 << 10
	for bytesPerSecond, finishes := range map[time.Duration]bool{1024: true, 2500: true, 800: false, 1: false} {
		synctest.Test(t, func(t *testing.T) {
			server, client := net.Pipe()
			result := make(chan error, 1)
			go func() {
				defer server.Close()
				_, err := (&conn{socket: pipeSocket{server}, stall: time.Minute}).write(make([]byte, 10*step))
				result <- err
			}()
			for range 10 {
				_, _ = io.ReadFull(client, make([]byte, step))  // the writer has the result
				time.Sleep(step * time.Second / bytesPerSecond) // simulated
			}
			if err := <-result; (err == nil) != finishes {
				t.Errorf("at %d bytes a second: got the error %v, want it to finish: %v", bytesPerSecond, err, finishes)
			}
		})
	}
}
