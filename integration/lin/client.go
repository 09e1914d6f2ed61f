package lin

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// answerLimit is the time after which a request counts as hanging. Every wait in the servers has a
// deadline, and the longest request has a few waits in a row.
const answerLimit = 90 * time.Second

// errNotSent means that there was no connection, so the request certainly had no effect.
var errNotSent = errors.New("not sent")

// client is an anonymous client of one gateway.
type client struct {
	id   int
	name string // of the gateway
	s3raw.Client
}

// Dial connects to host:port, as rpc.Network does.
type Dial func(ctx context.Context, address string) (net.Conn, error)

func newClient(id int, name, endpoint string, dial Dial) *client {
	connect := func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		return dial(ctx, address)
	}
	return &client{id: id, name: name, Endpoint: endpoint, HTTP: &http.Client{
		Timeout:   answerLimit,
		Transport: &http.Transport{DialContext: connect, MaxIdleConnsPerHost: 4},
	}}
}

// do sends a request. With any error except errNotSent, the outcome is unknown.
func (c *client) do(ctx context.Context, method, path string, header map[string]string,
	body []byte) (s3raw.Response, error) {
	a := c.Do(ctx, method, path, body, s3raw.Pairs(header)...)
	if a.NotSent() {
		return a, errNotSent
	}
	return a, a.Err
}

// outcomeOf evaluates a response. It returns an error if S3 must never respond like this.
func outcomeOf(a s3raw.Response, absent ...string) (Outcome, error) {
	switch {
	case a.Status/100 == 2:
		return Done, nil
	case a.Status == http.StatusPreconditionFailed:
		return Refused, nil
	case a.Status == http.StatusNotFound && len(a.Body) == 0: // HEAD
		return Absent, nil
	}
	var e struct {
		XMLName                  xml.Name `xml:"Error"`
		Code, Message, RequestId string
	}
	if err := xml.Unmarshal(a.Body, &e); err != nil || e.Code == "" {
		if len(a.Body) == 0 && a.Status >= 500 {
			return Unknown, nil // HEAD
		}
		return Unknown, fmt.Errorf("status %d with a body that is no S3 error: %.200q", a.Status, a.Body)
	}
	if e.RequestId == "" {
		return Unknown, fmt.Errorf("status %d, %s: no request id", a.Status, e.Code)
	}
	switch {
	case a.Status >= 500:
		return Unknown, nil
	case a.Status == http.StatusNotFound:
		if slices.Contains(absent, e.Code) {
			return Absent, nil
		}
	}
	return Unknown, fmt.Errorf("status %d, %s: %s", a.Status, e.Code, e.Message)
}

// payload returns unique content for a name, with a length of about size.
func payload(name string, size int) []byte {
	line := name + "\n"
	return []byte(strings.Repeat(line, max(1, size/len(line))))
}

// etagOf returns the ETag of content that was stored by a PUT.
func etagOf(body []byte) string {
	sum := md5.Sum(body)
	return hex.EncodeToString(sum[:])
}

// etagOfParts returns the ETag of an object that was uploaded in these parts.
func etagOfParts(parts ...[]byte) string {
	var sums []byte
	for _, p := range parts {
		sum := md5.Sum(p)
		sums = append(sums, sum[:]...)
	}
	sum := md5.Sum(sums)
	return hex.EncodeToString(sum[:]) + "-" + strconv.Itoa(len(parts))
}

// whole reports whether body is the complete content with this ETag. All our objects were stored by a
// PUT, or uploaded as a single part.
func whole(etag string, body []byte) bool { return etag == etagOf(body) || etag == etagOfParts(body) }

// createUpload opens an upload and returns its id.
func (c *client) createUpload(ctx context.Context, path string) (string, error) {
	a, err := c.do(ctx, http.MethodPost, path+"?uploads", nil, nil)
	if err != nil {
		return "", err
	}
	if outcome, err := outcomeOf(a); outcome != Done {
		return "", errors.Join(errors.New("no upload"), err)
	}
	return a.UploadID()
}

// putPart uploads a part.
func (c *client) putPart(ctx context.Context, path, upload string, number int, body []byte) error {
	a, err := c.do(ctx, http.MethodPut, fmt.Sprintf("%s?partNumber=%d&uploadId=%s", path, number, url.QueryEscape(upload)), nil, body)
	if err != nil {
		return err
	}
	if a.Status != http.StatusOK {
		return fmt.Errorf("status %d", a.Status)
	}
	return nil
}

// list gets a page with at most `most` keys.
func (c *client) list(ctx context.Context, bucket, token string, most int) (s3raw.Page, error) {
	path := fmt.Sprintf("/%s?list-type=2&max-keys=%d", bucket, most)
	if token != "" {
		path += "&continuation-token=" + url.QueryEscape(token)
	}
	var p s3raw.Page
	a, err := c.do(ctx, http.MethodGet, path, nil, nil)
	if err != nil {
		return p, err
	}
	if outcome, err := outcomeOf(a); outcome != Done {
		return p, errors.Join(errors.New("no listing"), err)
	}
	return a.Page()
}
