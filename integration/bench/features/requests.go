package features

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// fillers is the number of requests at a time that prepare a trial.
const fillers = 32

// do sends a request that must succeed. S3 may report an error after the status 200.
func (t *trial) do(method, path string, body []byte, headers ...string) (s3raw.Response, error) {
	r := t.s3.Do(t.ctx, method, path, body, headers...)
	if !r.OK() || bytes.Contains(r.Body, []byte("<Error>")) {
		return r, fmt.Errorf("%s %s: %v %.300s", method, path, r, r.Body)
	}
	return r, nil
}

// call is do for a request without a body, whose response does not matter.
func (t *trial) call(method, path string, headers ...string) error {
	_, err := t.do(method, path, nil, headers...)
	return err
}

func (t *trial) put(path string, body []byte, headers ...string) error {
	return t.s3.Put(t.ctx, path, body, headers...)
}

// get reads at least size bytes, and keeps none.
func (t *trial) get(path string, size int, headers ...string) error {
	return t.s3.Get(t.ctx, path, int64(size), headers...)
}

// send sends a document to a subresource.
func (t *trial) send(method, path, document string) error {
	_, err := t.do(method, path, []byte(document), "Content-MD5", md5Of([]byte(document)))
	return err
}

func md5Of(b []byte) string {
	sum := md5.Sum(b)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// expectInResponse checks how often the response to a GET has a text.
func (t *trial) expectInResponse(path, text string, want int) error {
	r, err := t.do(http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	return expect(text+" in "+path, bytes.Count(r.Body, []byte(text)), want)
}

// expectSize checks the size of an object with HEAD.
func (t *trial) expectSize(path string, want int, headers ...string) error {
	r, err := t.do(http.MethodHead, path, nil, headers...)
	if err != nil {
		return err
	}
	return expect("size of "+path, r.Header.Get("Content-Length"), fmt.Sprint(want))
}

// amount describes objects or files.
type amount struct{ Count, Bytes int }

// list returns the amount of the objects below a prefix, without the keys of folders.
func (t *trial) list(bucket, prefix string) (sum amount, err error) {
	for query := (url.Values{"list-type": {"2"}, "prefix": {prefix}}); ; {
		r, err := t.do(http.MethodGet, bucket+"?"+query.Encode(), nil)
		if err != nil {
			return sum, err
		}
		page, err := r.Page()
		for _, object := range page.Contents {
			if !strings.HasSuffix(object.Key, "/") {
				sum.Count++
				sum.Bytes += int(object.Size)
			}
		}
		if err != nil || !page.IsTruncated {
			return sum, err
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}

func (t *trial) expectObjects(bucket, prefix string, want amount) error {
	got, err := t.list(bucket, prefix)
	if err != nil {
		return err
	}
	return expect("objects in "+bucket+"/"+prefix, got, want)
}

// each calls do for 0 to n-1, several at a time, until the first error.
func (t *trial) each(n int, do func(i int) error) error {
	g, ctx := errgroup.WithContext(t.ctx)
	g.SetLimit(fillers)
	for i := 0; i < n && ctx.Err() == nil; i++ {
		g.Go(func() error { return do(i) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return t.ctx.Err()
}
