package sim

import (
	"bytes"
	"context"
	"io"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

const (
	// blockSize has three stripes of the scheme rs-2-2.
	blockSize = 6 << 20
	// stripeSize is the size of a stripe of that scheme.
	stripeSize = 2 << 20
)

// slowReader pauses before each MiB.
type slowReader struct {
	from  io.Reader
	pause func(done int) // gets the number of bytes that have been read
	done  int
	limit int // of done, until the next pause
}

func (r *slowReader) Read(p []byte) (int, error) {
	if r.done == r.limit {
		r.pause(r.done)
		r.limit += 1 << 20
	}
	n, err := r.from.Read(p[:min(len(p), r.limit-r.done)])
	r.done += n
	return n, err
}

// uploadSlowly writes an object of two to four stripes, and calls halfway when the gateway has had the time to write
// some of them. The upload may fail, but an acknowledged object must be complete.
func (s *storyteller) uploadSlowly(bucket string, halfway func()) {
	path, body := s.newPath(bucket), s.random(stripeSize+1<<20+1+s.rng.IntN(2*stripeSize))
	middle := (3 + s.rng.IntN((len(body)-1)>>20-2)) << 20
	pause := 200*time.Millisecond + time.Duration(s.rng.Int64N(int64(2*time.Second)))
	r := s.send("PUT", path, &slowReader{from: bytes.NewReader(body), pause: func(done int) {
		time.Sleep(pause)
		if done == middle {
			halfway()
		}
	}}, len(body))
	if r.ok() {
		s.establish(path, summary(body))
		s.readRange(path, body)
	} else if !r.failed() {
		s.t.Errorf("VIOLATION: the slow PUT of %s is answered with %d %.300s", path, r.status, r.body)
	}
}

// download is the read of an object that was deleted after the read had begun. It uses the Go client, because the
// simulated network has no limit on the bytes under way, so a gateway would never wait for a slow reader.
type download struct {
	e      *episode
	object client.Object
	body   []byte
}

// beginDownload writes an object, looks it up, and deletes it.
func (e *episode) beginDownload(bucket string, size int) *download {
	d := &download{e: e, body: e.newStoryteller().random(size)}
	var key client.KeyRef
	e.await("an object is written and found", recoveryLimit, func() (err error) {
		key = client.KeyRef{BucketRef: client.S3Bucket(bucket), Key: "download-" + time.Now().Format(time.RFC3339Nano)}
		if _, err = e.admin.PutObject(e.ctx(), key, bytes.NewReader(d.body), client.PutOptions{}); err == nil {
			d.object, err = e.admin.GetObject(e.ctx(), key, "")
		}
		return err
	})
	e.await("the object is deleted", recoveryLimit, func() error {
		_, err := e.admin.DeleteObjects(e.ctx(), key.BucketRef, []client.DeleteKey{{Key: key.Key}}, "")
		return err
	})
	return d
}

// read reads the object with a pause before each MiB. Even if it returns an error, no byte may have been wrong.
func (d *download) read(pause func(done int)) error {
	r := d.e.admin.ReadObject(context.Background(), d.object, 0, -1)
	defer r.Close()
	got, err := io.ReadAll(&slowReader{from: r, pause: pause})
	if !bytes.HasPrefix(d.body, got) {
		d.e.t.Errorf("VIOLATION: the download of %s returns %s instead of %s", d.object.Key, summary(got), summary(d.body))
	} else if err == nil && len(got) != len(d.body) {
		d.e.t.Errorf("VIOLATION: the download of %s ends without an error after %d bytes, want %d", d.object.Key, len(got), len(d.body))
	}
	return err
}
