package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// bucket is the bucket that all clients use.
const bucket = "chaos"

const (
	openKeys = 12      // keys of a client that are written at a time
	partSize = 5 << 20 // S3's minimum size of a part, except the last one
	// After one in this many operations, the key is not changed any more, so that the final check
	// includes old data.
	retire = 60
)

// object is a key with its possible versions. There are several only after an operation with an unknown
// outcome.
type object struct {
	name string
	may  map[int]bool
	etag string // of the one version, "" if not known
	last string // the last acknowledged change, for messages
}

// version returns the version of a key that has only one possible version.
func (o *object) version() int {
	for v := range o.may {
		return v
	}
	return absent
}

// client reads and changes its own keys, one request at a time.
type client struct {
	run      *run
	w        writer
	rng      *rand.Rand
	prefix   string
	objects  []*object   // including deleted ones
	open     []*object   // those that may still be changed
	long     map[int]int // length of versions that were made long enough for two parts
	versions int
	limiter  *rateLimiter
}

func newClient(r *run, id int) *client {
	return &client{
		run: r, w: writer{r.cfg.Seed, id}, rng: rand.New(rand.NewPCG(r.cfg.Seed, uint64(1000+id))),
		prefix: fmt.Sprintf("c%d/", id), long: map[int]int{}, limiter: newRateLimiter(r.cfg.Rate / float64(r.cfg.Clients)),
	}
}

// work runs operations until ctx ends.
func (c *client) work(ctx context.Context) {
	for ctx.Err() == nil {
		for len(c.open) < openKeys {
			o := &object{name: c.prefix + strconv.Itoa(len(c.objects)), may: map[int]bool{absent: true}, last: "nothing"}
			c.objects, c.open = append(c.objects, o), append(c.open, o)
		}
		o := c.open[c.rng.IntN(len(c.open))]
		c.step(o)
		enough := c.rng.IntN(retire) == 0
		c.open = slices.DeleteFunc(c.open, func(k *object) bool { return len(k.may) > 1 || k == o && enough })
		c.limiter.wait(ctx)
	}
}

// step does one operation on a key.
func (c *client) step(o *object) {
	switch n := c.rng.IntN(100); {
	case n < 28:
		c.put(o)
	case n < 36:
		c.putIf(o)
	case n < 46:
		c.remove(o)
	case n < 49:
		c.removeSome()
	case n < 54:
		c.upload(o)
	case n < 60:
		c.copyTo(o)
	case n < 82:
		c.get(o)
	case n < 90:
		c.getRange(o)
	case n < 95:
		c.head(o)
	default:
		c.list()
	}
}

func (c *client) next() int {
	c.versions++
	return c.versions
}

// send sends a request to any gateway and records the response. It reports responses that are never
// allowed.
func (c *client) send(op, key string, version int, r request) s3raw.Response {
	began := time.Now()
	// Without the context of the load, so that requests in progress are completed.
	a := c.run.s3.do(context.Background(), c.rng.IntN(len(c.run.s3.endpoints)), r)
	took := time.Since(began)
	e := entry{At: began, Millis: took.Milliseconds(), Client: c.w.client, Op: op, Key: key, Version: version, Answer: a.String()}
	switch {
	case a.OK():
		e.Outcome = acknowledged
	case a.NotSent(), a.Err == nil && a.Status/100 == 4:
		e.Outcome = declined
	default:
		e.Outcome = unknown
	}
	c.run.journal.add(e)
	c.run.count(e)
	switch {
	case a.TimedOut():
		c.run.violate("%s of %s: no answer in %v", op, key, requestTimeout)
	case a.Err != nil:
	case a.Status >= 400 && r.method != http.MethodHead && a.Code() == "":
		c.run.violate("%s of %s: status %d with a body that is no S3 error: %.200q", op, key, a.Status, a.Body)
	case a.Status >= 500 && a.Status != http.StatusServiceUnavailable:
		c.run.violate("%s of %s: %s; faults are 503 at the worst", op, key, a)
	}
	if a.NotSent() {
		c.run.sleep(5 * time.Millisecond) // the gateway is down: no need to ask thousands of times
	}
	return a
}

// settle evaluates the response to a change after which the key has only version v. It reports whether
// the change was acknowledged.
func (c *client) settle(o *object, v int, what string, a s3raw.Response) bool {
	switch {
	case a.OK():
		o.may = map[int]bool{v: true}
		o.etag = a.Header.Get("ETag")
		o.last = fmt.Sprintf("%s of version %d at %s", what, v, time.Now().Format(time.StampMilli))
		return true
	case a.NotSent():
		return false
	case a.Err == nil && a.Status/100 == 4:
		return false // the caller knows whether this is allowed
	}
	o.may[v] = true
	return false
}

// unexpected reports a violation, unless the response a leaves the outcome open.
func (c *client) unexpected(what string, o *object, a s3raw.Response) {
	if a.Err == nil && a.Status < 500 {
		c.run.violate("%s of %s answered %s, while it was version %v (last %s)", what, o.name, a, versions(o.may), o.last)
	}
}

func (c *client) put(o *object) {
	v := c.next()
	a := c.send("PUT", o.name, v, request{method: http.MethodPut, path: objectPath(o.name), body: c.w.content(v)})
	if !c.settle(o, v, "PUT", a) {
		c.unexpected("PUT", o, a)
	}
}

// putIf sends a conditional PUT. It knows whether the PUT must succeed.
func (c *client) putIf(o *object) {
	v := c.next()
	header, must := map[string]string{"If-None-Match": "*"}, o.version() == absent
	if o.etag != "" && c.rng.IntN(2) == 0 {
		header, must = map[string]string{"If-Match": o.etag}, true
		if c.rng.IntN(3) == 0 {
			header, must = map[string]string{"If-Match": `"0123456789abcdef0123456789abcdef"`}, false
		}
	}
	a := c.send("PUT-IF", o.name, v, request{method: http.MethodPut, path: objectPath(o.name), body: c.w.content(v), header: header})
	switch {
	case a.OK() && !must:
		c.run.violate("PUT of %s with %v succeeded although the key was version %v (last %s)", o.name, header, versions(o.may), o.last)
		c.settle(o, v, "PUT-IF", a)
	case !must && a.Err == nil && a.Status/100 == 4:
		if a.Status != http.StatusPreconditionFailed {
			c.unexpected("PUT-IF", o, a)
		}
	case !must: // no response, but it had no effect
	case !c.settle(o, v, "PUT-IF", a):
		c.unexpected("PUT-IF", o, a)
	}
}

func (c *client) remove(o *object) {
	a := c.send("DELETE", o.name, absent, request{method: http.MethodDelete, path: objectPath(o.name)})
	if !c.settle(o, absent, "DELETE", a) {
		c.unexpected("DELETE", o, a)
	}
	o.etag = ""
}

// removeSome deletes several keys with one request.
func (c *client) removeSome() {
	some := c.open[:min(3, len(c.open))]
	var body bytes.Buffer
	body.WriteString("<Delete><Quiet>true</Quiet>")
	for _, o := range some {
		fmt.Fprintf(&body, "<Object><Key>%s</Key></Object>", o.name)
	}
	body.WriteString("</Delete>")
	a := c.send("DELETE-SOME", some[0].name, absent, request{
		method: http.MethodPost, path: "/" + bucket, query: "delete", body: body.Bytes(),
		header: map[string]string{"Content-MD5": md5Of(body.Bytes())},
	})
	// A success can contain errors of single keys, whose outcome is unknown.
	failed := a.OK() && strings.Contains(string(a.Body), "<Error>")
	for _, o := range some {
		if failed && strings.Contains(string(a.Body), "<Key>"+o.name+"</Key>") {
			o.may[absent] = true
		} else if !c.settle(o, absent, "DELETE-SOME", a) {
			c.unexpected("DELETE-SOME", o, a)
		}
		o.etag = ""
	}
}

// upload writes a version in parts, and aborts one in three uploads. The key cannot change before
// Complete is sent.
func (c *client) upload(o *object) {
	path := objectPath(o.name)
	created := c.send("CREATE-UPLOAD", o.name, absent, request{method: http.MethodPost, path: path, query: "uploads"})
	if !created.OK() {
		c.unexpected("CREATE-UPLOAD", o, created)
		return
	}
	id, err := created.UploadID()
	if err != nil {
		c.run.violate("CREATE-UPLOAD of %s: %v in %.200q", o.name, err, created.Body)
		return
	}
	query := "uploadId=" + url.QueryEscape(id)
	v := c.next()
	body := c.w.content(v)
	if c.rng.IntN(3) == 0 { // two parts
		body = append(body, make([]byte, partSize)...)
		c.long[v] = len(body)
	}
	var etags []string
	for rest := body; len(etags) == 0 || len(rest) > 0; {
		n := min(partSize, len(rest))
		a := c.send("PUT-PART", o.name, v, request{method: http.MethodPut, path: path, body: rest[:n],
			query: fmt.Sprintf("partNumber=%d&%s", len(etags)+1, query)})
		if !a.OK() {
			c.unexpected("PUT-PART", o, a)
			return
		}
		etags, rest = append(etags, a.Header.Get("ETag")), rest[n:]
	}
	if c.rng.IntN(3) == 0 {
		if a := c.send("ABORT", o.name, v, request{method: http.MethodDelete, path: path, query: query}); !a.OK() {
			c.unexpected("ABORT", o, a)
		}
		return
	}
	a := c.send("COMPLETE", o.name, v, request{method: http.MethodPost, path: path, query: query, body: s3raw.CompleteBody(etags)})
	if a.OK() && !strings.Contains(string(a.Body), "<CompleteMultipartUploadResult") {
		c.run.violate("COMPLETE of %s: status 200 with %.200q", o.name, a.Body)
	}
	if !c.settle(o, v, "COMPLETE", a) {
		c.unexpected("COMPLETE", o, a)
	}
	o.etag = ""
}

// copyTo replaces o by a copy of another key, or of itself with other metadata.
func (c *client) copyTo(o *object) {
	src := c.open[c.rng.IntN(len(c.open))]
	if len(src.may) != 1 {
		return
	}
	v := src.version()
	a := c.send("COPY", o.name, v, request{method: http.MethodPut, path: objectPath(o.name), header: map[string]string{
		"X-Amz-Copy-Source": objectPath(src.name), "X-Amz-Metadata-Directive": "REPLACE",
	}})
	switch {
	case v == absent && a.Err == nil && a.Status == http.StatusNotFound:
	case v == absent && a.OK():
		c.run.violate("COPY of %s succeeded, which was absent (last %s)", src.name, src.last)
	case v == absent: // no response, but there was nothing to copy
	case a.OK() && !strings.Contains(string(a.Body), "<CopyObjectResult"):
		c.run.violate("COPY to %s: status 200 with %.200q", o.name, a.Body)
	case !c.settle(o, v, "COPY", a):
		c.unexpected("COPY", o, a)
	}
	o.etag = ""
}

// get reads a key during the faults. Errors are allowed, wrong data is a violation.
func (c *client) get(o *object) {
	a := c.send("GET", o.name, -1, request{method: http.MethodGet, path: objectPath(o.name)})
	switch {
	case a.OK():
		if v := c.versionOf(o, a.Body); v < 0 {
			c.run.violate("GET of %s is %s, while it may be version %v (last %s)", o.name, begin(a.Body), versions(o.may), o.last)
		}
	case a.Err == nil && a.Status == http.StatusNotFound && o.may[absent]:
	default:
		c.unexpected("GET", o, a)
	}
}

// versionOf returns the version that has these bytes, or -1. Versions of 0 or 1 byte can be the same:
// then it returns the lowest one.
func (c *client) versionOf(o *object, body []byte) int {
	for _, v := range versions(o.may) {
		if v != absent && bytes.Equal(body, c.bytesOf(v)) {
			return v
		}
	}
	return -1
}

// bytesOf returns the content of a version, including the zeros that make it long enough for two parts.
func (c *client) bytesOf(v int) []byte {
	body := c.w.content(v)
	return append(body, make([]byte, c.length(v)-len(body))...)
}

// length returns the size of a version in bytes.
func (c *client) length(v int) int {
	if n, ok := c.long[v]; ok {
		return n
	}
	return c.w.length(v)
}

func (c *client) getRange(o *object) {
	v := o.version()
	if v == absent {
		return
	}
	want := c.bytesOf(v)
	if len(want) == 0 {
		return
	}
	from := c.rng.IntN(len(want))
	to := min(len(want)-1, from+c.rng.IntN(1<<20))
	a := c.send("GET-RANGE", o.name, -1, request{method: http.MethodGet, path: objectPath(o.name),
		header: map[string]string{"Range": fmt.Sprintf("bytes=%d-%d", from, to)}})
	switch {
	case a.OK() && a.Status == http.StatusPartialContent && bytes.Equal(a.Body, want[from:to+1]):
	case a.OK():
		c.run.violate("GET of %s, bytes %d-%d: status %d, %s, while it is version %d (last %s)", o.name, from, to, a.Status, begin(a.Body), v, o.last)
	default:
		c.unexpected("GET-RANGE", o, a)
	}
}

func (c *client) head(o *object) {
	a := c.send("HEAD", o.name, -1, request{method: http.MethodHead, path: objectPath(o.name)})
	switch {
	case a.OK():
		if n := c.length(o.version()); o.may[absent] || a.Header.Get("Content-Length") != strconv.Itoa(n) {
			c.run.violate("HEAD of %s: %s bytes, while it is version %v of %d (last %s)", o.name, a.Header.Get("Content-Length"), versions(o.may), n, o.last)
		}
	case a.Err == nil && a.Status == http.StatusNotFound && o.may[absent]:
	default:
		c.unexpected("HEAD", o, a)
	}
}

// list compares the listing of the client's keys with the model.
func (c *client) list() {
	all, a := list(c.prefix, func(query string) s3raw.Response {
		return c.send("LIST", c.prefix, -1, request{method: http.MethodGet, path: "/" + bucket, query: query})
	})
	if !a.OK() {
		if errors.Is(a.Err, errMalformed) { // a gateway that is killed sends only a part
			c.run.violate("LIST of %s: %v", c.prefix, a)
		}
		return
	}
	c.compare(all)
}

// compare compares a listing of all the client's keys with the model.
func (c *client) compare(all []listed) {
	there := map[string]int64{}
	for i, l := range all {
		if i > 0 && all[i-1].key >= l.key {
			c.run.violate("LIST of %s: %s after %s", c.prefix, l.key, all[i-1].key)
		}
		there[l.key] = l.size
	}
	for _, o := range c.objects {
		size, listed := there[o.name]
		delete(there, o.name)
		if !listed {
			if !o.may[absent] {
				c.run.violate("LIST has no %s, which is version %v (last %s)", o.name, versions(o.may), o.last)
			}
			continue
		}
		fits := false
		for v := range o.may {
			fits = fits || v != absent && int64(c.length(v)) == size
		}
		if !fits {
			c.run.violate("LIST has %s with %d bytes, which may be version %v (last %s)", o.name, size, versions(o.may), o.last)
		}
	}
	for key := range there {
		c.run.violate("LIST has %s, which was never written", key)
	}
}

func objectPath(name string) string { return "/" + bucket + "/" + name }
