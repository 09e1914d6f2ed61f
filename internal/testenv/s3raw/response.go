package s3raw

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
)

// Response is the result of one request.
type Response struct {
	Status int // 0 if not even the header has arrived
	Header http.Header
	Body   []byte
	Err    error // there was no complete response
}

// Read takes the results of Client.Open, and reads and closes the body.
func Read(resp *http.Response, err error) Response {
	if err != nil {
		return Response{Err: err}
	}
	defer resp.Body.Close()
	var body bytes.Buffer
	if resp.ContentLength > 0 && resp.Request.Method != http.MethodHead {
		body.Grow(int(resp.ContentLength) + bytes.MinRead)
	}
	_, err = body.ReadFrom(resp.Body)
	return Response{resp.StatusCode, resp.Header, body.Bytes(), err}
}

// OK reports whether there was a complete, successful response.
func (r Response) OK() bool { return r.Err == nil && r.Status/100 == 2 }

// Expect returns an error unless the response is complete and has this status.
func (r Response) Expect(status int) error {
	if r.Err == nil && r.Status != status {
		return fmt.Errorf("status %d: %.400s", r.Status, r.Body)
	}
	return r.Err
}

// NotSent reports whether there was no connection, so that the request has certainly had no effect.
func (r Response) NotSent() bool {
	op, ok := errors.AsType[*net.OpError](r.Err)
	return ok && op.Op == "dial"
}

// TimedOut reports whether the request was sent, and got no complete response in time.
func (r Response) TimedOut() bool {
	failure, ok := errors.AsType[net.Error](r.Err)
	return ok && failure.Timeout() && !r.NotSent()
}

// ETag returns the ETag without quotes.
func (r Response) ETag() string { return strings.Trim(r.Header.Get("ETag"), `"`) }

// String returns the error, or the status with S3's error code.
func (r Response) String() string {
	if r.Err != nil {
		return r.Err.Error()
	}
	return strconv.Itoa(r.Status) + " " + r.Code()
}
