package s3raw

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"
)

// MustPut ends the test unless a PUT succeeds.
func (c *Client) MustPut(t *testing.T, path string, body []byte) {
	t.Helper()
	if err := c.Do(t.Context(), http.MethodPut, path, body).Expect(http.StatusOK); err != nil {
		t.Fatalf("PUT %s: %v", path, err)
	}
}

// MustGet ends the test unless a GET returns these bytes.
func (c *Client) MustGet(t *testing.T, path string, want []byte) {
	t.Helper()
	r := c.Do(t.Context(), http.MethodGet, path, nil)
	if err := r.Expect(http.StatusOK); err != nil {
		t.Fatalf("GET %s: %v", path, err)
	}
	if !bytes.Equal(r.Body, want) {
		t.Fatalf("GET %s: other bytes came back (%d, want %d)", path, len(r.Body), len(want))
	}
}

// Objects has the bytes of objects by their paths.
type Objects map[string][]byte

// Put writes n objects of many sizes, of about 400 KB on average.
func (o Objects) Put(t *testing.T, s3 *Client, prefix string, n int) {
	t.Helper()
	for i := range n {
		name, body := fmt.Sprintf("%s%d", prefix, i), RandomBytes([]int{1, 4096, 100_000, 1_500_001}[i%4])
		s3.MustPut(t, name, body)
		o[name] = body
	}
}

// RandomBytes returns n bytes that do not compress.
func RandomBytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rand.Uint32())
	}
	return b
}

// Verify reads all objects. A store may answer 503 while it has no leader.
func (o Objects) Verify(t *testing.T, s3 *Client) {
	t.Helper()
	for name, want := range o {
		var got []byte
		err := Eventually(t.Context(), func() (status int, err error) {
			status, got, err = s3.Get(name)
			return status, err
		})
		if err != nil {
			t.Fatalf("GET %s: got %v, want no error", name, err)
		}
		if !bytes.Equal(got, want) {
			t.Fatalf("GET %s: got %d bytes that differ from the %d wanted", name, len(got), len(want))
		}
	}
}

// Size returns the sum of the sizes.
func (o Objects) Size() (n int64) {
	for _, body := range o {
		n += int64(len(body))
	}
	return n
}
