package programs

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"flag"
	"fmt"
	"hash"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

var (
	memoryBytes     = flag.Int64("memory.bytes", 512<<20, "size of TestMemory's two objects; 10737418240 for the long form")
	memoryDatanodes = flag.Int("memory.datanodes", 3, "datanodes of TestMemory: 1 has one replica, 3 have three")
)

// memoryLimit limits the anonymous memory of a server, whatever the size of the objects.
const memoryLimit = 300 << 20

// TestMemory writes one object in one request and one in parts, reads both, and watches the anonymous
// memory of every process.
func TestMemory(t *testing.T) {
	testenv.Long(t)
	c := harness.Start(t, harness.Options{Kind: harness.Separate, Datanodes: *memoryDatanodes})
	peaks := watchMemory(t, c)
	s3 := &s3raw.Client{Endpoint: c.Endpoint, HTTP: &http.Client{Timeout: 20 * time.Minute}}
	s3.MustPut(t, "/memory", nil)
	size := *memoryBytes

	put := func(path string, from, n int64) string {
		t.Helper()
		resp := s3raw.Read(s3.Open(t.Context(), http.MethodPut, path, newPattern(from, n), n))
		check(t, resp.Expect(http.StatusOK))
		return resp.Header.Get("ETag")
	}
	get := func(path string, want []byte) {
		t.Helper()
		resp, err := s3.Open(t.Context(), http.MethodGet, path, nil, 0)
		check(t, err)
		defer resp.Body.Close()
		sum := sha256.New()
		n, err := io.Copy(sum, resp.Body)
		if err != nil {
			t.Fatalf("GET %s, after %d bytes: %v", path, n, err)
		}
		if n != size {
			t.Fatalf("GET %s: got %s with %d bytes, want %d bytes", path, resp.Status, n, size)
		}
		if got := sum.Sum(nil); !bytes.Equal(got, want) {
			t.Fatalf("GET %s: got the SHA-256 %x, want %x", path, got, want)
		}
	}
	began := time.Now()
	put("/memory/single", 0, size)
	t.Logf("PUT %d MiB: %.0f MB/s", size>>20, rate(size, began))

	id, err := s3.CreateUpload("/memory/parts")
	check(t, err)
	const partSize = 64 << 20
	var etags []string
	began = time.Now()
	for from := int64(0); from < size; from += partSize {
		path := fmt.Sprintf("/memory/parts?partNumber=%d&uploadId=%s", len(etags)+1, id)
		etags = append(etags, put(path, from, min(partSize, size-from)))
	}
	status, err := s3.Complete("/memory/parts", id, etags)
	if err != nil {
		t.Fatalf("complete: got error %v, want none", err)
	}
	if status != http.StatusOK {
		t.Fatalf("complete: status: got %v, want %v", status, http.StatusOK)
	}
	t.Logf("PUT in parts, %d MiB: %.0f MB/s", size>>20, rate(size, began))

	sum := sha256.New()
	_, _ = io.Copy(sum, newPattern(0, size))
	began = time.Now()
	get("/memory/parts", sum.Sum(nil))
	t.Logf("GET %d MiB: %.0f MB/s", size>>20, rate(size, began))
	get("/memory/single", sum.Sum(nil))
	for name, peak := range peaks() {
		t.Logf("%s: at most %d MiB of anonymous memory", name, peak>>20)
		if peak > memoryLimit {
			t.Errorf("%s took %d MiB, the limit is %d MiB", name, peak>>20, memoryLimit>>20)
		}
	}
}

func rate(n int64, began time.Time) float64 { return float64(n) / 1e6 / time.Since(began).Seconds() }

// watchMemory samples RssAnon of every process until the returned function is called, which returns the
// peaks.
func watchMemory(t *testing.T, c *harness.Store) func() map[string]int64 {
	ctx, cancel := context.WithCancel(t.Context())
	peaks := map[string]int64{}
	var wg sync.WaitGroup
	pids := map[string]int{}
	for _, p := range c.All() {
		pids[p.Name] = p.PID()
	}
	wg.Go(func() {
		sample := time.NewTicker(20 * time.Millisecond)
		defer sample.Stop()
		for {
			for name, pid := range pids {
				peaks[name] = max(peaks[name], harness.AnonymousMemory(pid))
			}
			select {
			case <-ctx.Done():
				return
			case <-sample.C:
			}
		}
	})
	t.Cleanup(cancel)
	return func() map[string]int64 { cancel(); wg.Wait(); return peaks }
}

// pattern is a stream of bytes that depend on their position, so that swapped parts are noticed.
type pattern struct {
	at, end int64
	block   [4096]byte
	h       hash.Hash
}

func newPattern(from, n int64) io.Reader { return &pattern{at: from, end: from + n, h: sha256.New()} }

func (p *pattern) Read(b []byte) (int, error) {
	if p.at == p.end {
		return 0, io.EOF
	}
	block, off := p.at/int64(len(p.block)), int(p.at%int64(len(p.block)))
	if off == 0 || p.block == [4096]byte{} {
		p.fill(block)
	}
	n := copy(b[:min(int64(len(b)), p.end-p.at)], p.block[off:])
	p.at += int64(n)
	return n, nil
}

func (p *pattern) fill(block int64) {
	p.h.Reset()
	var seed [8]byte
	binary.BigEndian.PutUint64(seed[:], uint64(block))
	p.h.Write(seed[:])
	sum := p.h.Sum(nil)
	for i := 0; i < len(p.block); i += len(sum) {
		copy(p.block[i:], sum)
	}
}
