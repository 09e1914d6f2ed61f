package root

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// downloads counts the bytes that are read from each file of a repository.
type downloads struct {
	mu    sync.Mutex
	bytes map[string]int // by path; the listings have the path of the bucket
}

// useCountedRepository moves the repository of d into a bucket of another store.
func (d *badDay) useCountedRepository() *downloads {
	vault := ozonetest.Start(d.t)
	if resp := s3raw.New(vault.Endpoint()).Do(d.t.Context(), http.MethodPut, "/backups", nil); !resp.OK() {
		d.t.Fatal(resp)
	}
	counted := &downloads{bytes: map[string]int{}}
	proxy := proxyTo(d.t, vault.Endpoint(), func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodGet {
			return true
		}
		resp := s3raw.New(vault.Endpoint()).Do(r.Context(), r.Method, r.URL.RequestURI(), nil,
			"Range", r.Header.Get("Range"))
		counted.mu.Lock()
		counted.bytes[r.URL.Path] += len(resp.Body)
		counted.mu.Unlock()
		maps.Copy(w.Header(), resp.Header)
		w.WriteHeader(cmp.Or(resp.Status, http.StatusBadGateway))
		_, _ = w.Write(resp.Body) // the client may have gone
		return false
	})
	d.repository = strings.Replace(proxy, "://", "://any:any@", 1) + "/backups/store"
	return counted
}

// take returns the number of bytes since the last call.
func (c *downloads) take() (total int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.bytes {
		total += n
	}
	clear(c.bytes)
	return total
}

// A restored store reads ahead when it serves a large object. A restore of objects must not pay for their neighbours.
func TestRestoreOfAnObjectReadsNoOthers(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := newBadDay(t)
	counted := d.useCountedRepository()
	d.put("/photos", "")
	const size = 3 << 20
	content := string(s3raw.RandomBytes(size))
	for i := range 10 {
		d.put(fmt.Sprint("/photos/", i), content)
	}
	d.backUp()
	counted.take()

	d.restore("--prefix", "2", "--into", "rescued").wantCode(t, 0)
	d.wantContent("/rescued/2", content)
	// A pack is read in segments of 1 MiB, and the object begins and ends within one.
	if got, most := counted.take(), size+2<<20; got < size || got > most {
		t.Errorf("the restore has read %d bytes, want %d to %d", got, size, most)
	}
}

// BenchmarkRestoreOneObject restores one of 100,000 objects of 4 KiB from a repository in S3.
func BenchmarkRestoreOneObject(b *testing.B) {
	d := newBadDay(b)
	counted := d.useCountedRepository()
	d.put("/photos", "")
	var writers errgroup.Group
	writers.SetLimit(64)
	s3 := d.as("alice")
	for i := range 100_000 {
		writers.Go(func() error {
			path := fmt.Sprintf("/photos/2026/%06d.jpg", i)
			return s3.Do(b.Context(), http.MethodPut, path, s3raw.RandomBytes(4<<10)).Expect(http.StatusOK)
		})
	}
	if err := writers.Wait(); err != nil {
		b.Fatal(err)
	}
	d.backUp()
	counted.take()

	for b.Loop() {
		d.delete("/photos/2026/054321.jpg")
		if r := d.restore("--prefix", "2026/054321.jpg"); !strings.HasPrefix(r.out, "Restored 1 object ") {
			b.Fatal(r)
		}
	}
	b.ReportMetric(float64(counted.take())/float64(b.N)/(1<<20), "MiB-read/op")
}
