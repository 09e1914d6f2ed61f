package daemon

import (
	"errors"
	"net"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"
)

// Even if unauthenticated clients open many connections, their number is limited, and other clients can
// still load the pages.
func TestPagesAmongIdleConnections(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := pagesServer(DebugMux(DebugOptions{}))
	s.ReadHeaderTimeout, s.ReadTimeout = time.Hour, time.Hour // only the limit closes them
	var wg sync.WaitGroup
	wg.Go(func() { _ = s.Serve(l) })
	defer wg.Wait()
	defer s.Close()
	var idle []net.Conn
	for range maxPageConns + 1 {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		idle = append(idle, c)
	}
	_ = idle[0].SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := idle[0].Read(make([]byte, 1)); err == nil {
		t.Error("the first of them could be read, want it closed for the last")
	} else if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the first of them: got %v, want it closed for the last", err)
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}
	resp, err := client.Get("http://" + l.Addr().String() + "/healthz")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Error(resp.Status)
	}
}
