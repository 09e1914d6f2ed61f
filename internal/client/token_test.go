package client

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// slowBody waits before each read.
type slowBody struct {
	io.Reader
	delay time.Duration
}

func (b slowBody) Read(p []byte) (int, error) {
	time.Sleep(b.delay) // virtual time
	return b.Reader.Read(p)
}

// A write or a read may take longer than a block token is valid. No replica is blamed for this.
func TestTokensOfSlowTransfers(t *testing.T) {
	testenv.Medium(t)
	w := newWorld(3, 3, 2)
	w.tokenLife = time.Hour
	inWorld(t, w, func(t *testing.T, c *Client) {
		data := testBytes(2000, 1)
		body := slowBody{iotest.OneByteReader(bytes.NewReader(data)), 10 * time.Second} // 5½ hours
		if _, err := c.PutObject(t.Context(), keyNamed("k"), body, PutOptions{}); err != nil {
			t.Fatal(err)
		}
		for _, b := range w.keys["k"].Blocks {
			if len(b.Token) > 0 {
				t.Errorf("a token of %d bytes is in the log, want none", len(b.Token))
			}
		}
		o, err := c.GetObject(t.Context(), keyNamed("k"), "")
		if err != nil {
			t.Fatal(err)
		}
		r := c.ReadObject(t.Context(), o, 0, -1)
		defer r.Close()
		var got []byte
		for i := 0; ; i++ {
			if i%300 == 0 {
				time.Sleep(70 * time.Minute)
			}
			var b [1]byte
			n, err := r.Read(b[:])
			got = append(got, b[:n]...)
			if err == io.EOF {
				break
			}
			if err != nil {
				t.Fatalf("after %d bytes: %v", len(got), err)
			}
		}
		if !bytes.Equal(got, data) {
			t.Errorf("%d bytes, not those that were written", len(got))
		}
		if len(w.reports) > 0 {
			t.Errorf("replicas were reported as bad: %s", w.reasons())
		}
	})
}

// A reader gets new tokens even if bytes were appended to the object.
func TestTokensOfAnExtendedObject(t *testing.T) {
	w := newWorld(3, 3, 2)
	w.tokenLife = time.Hour
	inWorld(t, w, func(t *testing.T, c *Client) {
		data := testBytes(3000, 1)
		mustPut(t, c, "k", data)
		o, err := c.GetObject(t.Context(), keyNamed("k"), "")
		if err != nil {
			t.Fatal(err)
		}
		mustPut(t, c, "more", testBytes(100, 2))
		w.keys["k"].Blocks = append(w.keys["k"].Blocks, w.keys["more"].Blocks...)
		r := c.ReadObject(t.Context(), o, 0, -1)
		defer r.Close()
		time.Sleep(2 * time.Hour)
		if got, err := io.ReadAll(r); err != nil {
			t.Errorf("after %d bytes: got %v, want no error", len(got), err)
		} else if !bytes.Equal(got, data) {
			t.Errorf("got %d bytes that differ from the %d wanted", len(got), len(data))
		}
	})
}

// A reader gets no new tokens if the object was replaced. It returns an error, not bytes of the
// other object.
func TestTokensOfAReplacedObject(t *testing.T) {
	w := newWorld(3, 3, 2)
	w.tokenLife = time.Hour
	inWorld(t, w, func(t *testing.T, c *Client) {
		mustPut(t, c, "k", testBytes(3000, 1))
		o, err := c.GetObject(t.Context(), keyNamed("k"), "")
		if err != nil {
			t.Fatal(err)
		}
		mustPut(t, c, "k", testBytes(2999, 2))
		r := c.ReadObject(t.Context(), o, 0, -1)
		defer r.Close()
		time.Sleep(2 * time.Hour)
		if got, err := io.ReadAll(r); !errors.Is(err, ozerr.KeyNotFound) {
			t.Errorf("ReadAll: got %v, want %v", err, ozerr.KeyNotFound)
		} else if len(got) > 0 {
			t.Errorf("read %d bytes, want none", len(got))
		}
	})
}
