package faults

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

const (
	bucket = "/data"
	// corsPath is the bucket's CORS configuration, the largest row that one small request can write.
	corsPath = bucket + "?cors"
	// encryptedPath is the object that can be read only with the store's encryption key.
	encryptedPath = bucket + "/1"
	// absent is the value of an object that does not exist.
	absent = ""
	// answerWithin is how long any request may take.
	answerWithin = 2 * time.Minute
)

// errRefused marks an answer that promises nothing: a status of 5xx that the layout allows, or a broken connection.
// Every other error of a client is a wrong answer.
var errRefused = errors.New("refused")

// client sends S3 requests without repeating them, and compares each answer with the earlier ones.
type client struct {
	s3       *s3raw.Client
	anyError bool // it accepts every status of 5xx, and not only 503

	acknowledged map[string]string   // by path
	uncertain    map[string][]string // the values of writes that were refused, and may take effect at any time
}

func newClient(endpoint string, anyError bool) *client {
	s3 := s3raw.New(endpoint)
	s3.HTTP.Timeout = answerWithin
	return &client{s3: s3, anyError: anyError, acknowledged: map[string]string{}, uncertain: map[string][]string{}}
}

// send returns the status and the body of the response, if the status is one of those expected.
func (c *client) send(method, path, body string, headers []string, expected ...int) (int, string, error) {
	resp := c.s3.Do(context.Background(), method, path, []byte(body), headers...)
	switch {
	case os.IsTimeout(resp.Err):
		return 0, "", fmt.Errorf("%s %s has no answer after %v", method, path, answerWithin)
	case resp.Err != nil:
		return 0, "", fmt.Errorf("%w: %v", errRefused, resp.Err)
	case slices.Contains(expected, resp.Status):
		return resp.Status, string(resp.Body), nil
	}
	err := fmt.Errorf("%s %s: status %d: %.400s", method, path, resp.Status, resp.Body)
	if resp.Status == http.StatusServiceUnavailable || (c.anyError && resp.Status >= 500) {
		err = fmt.Errorf("%w: %v", errRefused, err)
	}
	return 0, "", err
}

func (c *client) createBucket() error {
	_, _, err := c.send(http.MethodPut, bucket, "", nil, http.StatusOK, http.StatusConflict)
	return err
}

// write gives an object or the CORS configuration a value.
func (c *client) write(path, value string) (err error) {
	if sum := md5.Sum([]byte(value)); value == absent {
		_, _, err = c.send(http.MethodDelete, path, "", nil, http.StatusNoContent)
	} else {
		headers := []string{"Content-Md5", base64.StdEncoding.EncodeToString(sum[:])}
		if path == encryptedPath {
			headers = append(headers, "X-Amz-Server-Side-Encryption", "AES256")
		}
		_, _, err = c.send(http.MethodPut, path, value, headers, http.StatusOK)
	}
	if err == nil {
		c.acknowledged[path] = value
	} else {
		c.acknowledged[path] += "" // from now on it is read
		c.uncertain[path] = append(c.uncertain[path], value)
	}
	return err
}

// possible returns the values that a path may have.
func (c *client) possible(path string) []string {
	return append([]string{c.acknowledged[path]}, c.uncertain[path]...)
}

// reads returns a function for each request that checks what has been written.
func (c *client) reads() (all []func() error) {
	if len(c.acknowledged) == 0 {
		return nil
	}
	for _, path := range slices.Sorted(maps.Keys(c.acknowledged)) {
		all = append(all, func() error { return c.read(path) })
	}
	return append(all, c.list)
}

func (c *client) read(path string) error {
	status, value, err := c.send(http.MethodGet, path, "", nil, http.StatusOK, http.StatusNotFound)
	if err != nil {
		return err
	}
	if status == http.StatusNotFound {
		value = absent
	}
	same := func(written string) bool {
		return written == value || (path == corsPath && origins(written) == origins(value))
	}
	if !slices.ContainsFunc(c.possible(path), same) {
		return fmt.Errorf("GET %s: status %d with %d bytes, %.60q, instead of %d bytes, %.60q",
			path, status, len(value), value, len(c.acknowledged[path]), c.acknowledged[path])
	}
	return nil
}

// corsWith returns a CORS configuration that repeats one origin, because the length of each element is limited.
func corsWith(origin string, times int) string {
	return "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod>" +
		strings.Repeat("<AllowedOrigin>"+origin+"</AllowedOrigin>", times) + "</CORSRule></CORSConfiguration>"
}

// origins returns the origin in a configuration of corsWith, however the gateway has formatted the document.
func origins(configuration string) string {
	_, rest, _ := strings.Cut(configuration, "<AllowedOrigin>")
	origin, _, _ := strings.Cut(rest, "</AllowedOrigin>")
	return origin
}

// list compares the listing with the names and sizes of the objects.
func (c *client) list() error {
	_, body, err := c.send(http.MethodGet, bucket+"?list-type=2", "", nil, http.StatusOK)
	if err != nil {
		return err
	}
	var listing s3raw.Page
	if err := xml.Unmarshal([]byte(body), &listing); err != nil {
		return fmt.Errorf("the listing: %w", err)
	}
	sizes := map[string]int{}
	for path := range c.acknowledged {
		sizes[path] = len(absent)
	}
	delete(sizes, corsPath)
	for _, object := range listing.Contents {
		sizes[bucket+"/"+object.Key] = int(object.Size)
	}
	for path, size := range sizes {
		if !slices.ContainsFunc(c.possible(path), func(value string) bool { return len(value) == size }) {
			return fmt.Errorf("the listing has %d bytes of %s instead of %d", size, path, len(c.acknowledged[path]))
		}
	}
	return nil
}
