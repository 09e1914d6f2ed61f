package frontend

import (
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// FreeBytes is how much of a body is read before its request waits for memory, so that a silent client holds none.
const FreeBytes = 16 << 10

// bodyCheckInterval is how often a body that is still arriving runs the check of SetCheck.
const bodyCheckInterval = 5 * time.Second

// Body is a request body with a rolling deadline. Reading fails with RequestTimeout if the
// client sends nothing for the stall time, or less than minRate over it. Only the time spent
// waiting for the client counts, not the time that the gateway takes to store.
type Body struct {
	io.ReadCloser
	request   *http.Request
	control   *http.ResponseController
	admission *Admission
	linger    *linger // nil: the rest of the body can stay unread

	releaseMemory func()                // see SetMemory; nil once it has been called
	reserveMemory func(more bool) error // likewise
	total         int64                 // bytes read

	checkPermission func() error // see SetCheck; may be nil
	lastCheck       time.Time    // when checkPermission was set, or has last passed

	ended    bool          // the body has been read to its end
	deadline time.Time     // of the connection, as last set
	isFinal  bool          // deadline is not extended
	waited   time.Duration // for the client, in this window
	received int64         // bytes in this window
}

// NewBody wraps r's body. It returns nil for an empty one. By default, net/http reads the rest of
// an HTTP/1 body before it sends the response, so the request would hold its memory while it waits
// for the client. NewBody disables this. Finish reads the rest after the response instead.
func (a *Admission) NewBody(w http.ResponseWriter, r *http.Request) *Body {
	hasBody := r.Body != nil && r.Body != http.NoBody
	if !hasBody || r.ContentLength == 0 {
		r.Body = http.NoBody // in HTTP/2, a read would wait without a deadline until the client ends the stream
		return nil
	}
	b := &Body{ReadCloser: r.Body, request: r, control: http.NewResponseController(w), admission: a}
	if b.control.EnableFullDuplex() == nil {
		b.linger = a.linger // net/http now leaves the rest of the body to Finish
	}
	return b
}

// SetMemory makes Read call release before it first waits for the client, and reserve once FreeBytes or the whole body
// have arrived. Read fails with the error of reserve.
func (b *Body) SetMemory(release func(), reserve func(more bool) error) {
	b.releaseMemory = release
	b.reserveMemory = reserve
}

// SetCheck makes Read call check every few seconds, and fail with its error.
func (b *Body) SetCheck(check func() error) {
	if b != nil {
		b.checkPermission = check
		b.lastCheck = time.Now()
	}
}

// Refuse adds headers to the response to a request that failed. Clients that see
// "Connection: close" stop sending a large body.
func (b *Body) Refuse(h http.Header) {
	if b == nil {
		return
	}
	if b.request.ProtoMajor == 1 && b.request.ContentLength > maxKeepAliveRest {
		h["Connection"] = []string{"close"}
	}
}

// Finish sends the response, then reads the part of the body that the handler has not read. Many
// clients read the response only after they have sent everything. If the body does not end within
// the limits, Finish aborts, because the next bytes on the connection are not a request. In HTTP/2
// only the stream ends.
func (b *Body) Finish() {
	hasUnreadRest := b != nil && !b.ended
	if !hasUnreadRest || b.linger == nil {
		return
	}
	_ = b.control.Flush() // the read below fails if the client has gone
	drained := b.linger.drain(b.ReadCloser, b.control.SetReadDeadline)
	if !drained && b.request.ProtoMajor == 1 {
		b.Abort()
	}
}

// Abort panics with http.ErrAbortHandler, which closes the connection, or ends the stream in
// HTTP/2. net/http first reads the rest of a small body. Without a deadline, a client that does
// not send it could keep the connection forever.
func (b *Body) Abort() {
	if b != nil {
		_ = b.control.SetReadDeadline(time.Now())
	}
	panic(http.ErrAbortHandler)
}

// ExpectAtOnce makes Read fail with RequestTimeout unless the whole body arrives within a second, which is enough for
// a few packets behind the head.
func (b *Body) ExpectAtOnce() {
	if b != nil {
		b.isFinal = true
		_ = b.control.SetReadDeadline(time.Now().Add(time.Second)) // test recorders do not support it
	}
}

// extendDeadline sets the deadline to the stall time from now, unless more than half of it is left.
func (b *Body) extendDeadline(now time.Time) {
	if stall := b.admission.stall; !b.isFinal && b.deadline.Sub(now) < stall/2 {
		b.deadline = now.Add(stall)
		_ = b.control.SetReadDeadline(b.deadline) // test recorders do not support it
	}
}

// Read reads from the client. It returns RequestTimeout if the client is too slow.
func (b *Body) Read(p []byte) (int, error) {
	// The caller may lose the permission while a slow upload is under way.
	if b.checkPermission != nil && time.Since(b.lastCheck) >= bodyCheckInterval {
		if err := b.checkPermission(); err != nil {
			return 0, err
		}
		b.lastCheck = time.Now()
	}
	// Silent clients must not use up the memory. So the request gives its memory back before the first read, and
	// reserves it again once FreeBytes or the whole body have arrived. Each function is cleared, so that it runs once.
	if b.releaseMemory != nil {
		b.releaseMemory()
		b.releaseMemory = nil
	}
	n, err := b.readWithDeadline(p)
	b.total += int64(n)
	needsMemory := b.total >= FreeBytes || b.ended
	if needsMemory && b.reserveMemory != nil {
		reserve := b.reserveMemory
		b.reserveMemory = nil
		stillReceiving := !b.ended
		if err := reserve(stillReceiving); err != nil {
			return 0, err
		}
	}
	return n, err
}

// readWithDeadline reads under the rolling deadline, and lifts the deadline when the body ends.
func (b *Body) readWithDeadline(p []byte) (int, error) {
	start := time.Now()
	b.extendDeadline(start)
	n, err := b.ReadCloser.Read(p)
	switch {
	case err == nil:
		return n, b.checkRate(n, time.Since(start))
	case errors.Is(err, os.ErrDeadlineExceeded):
		return n, s3err.RequestTimeout.Wrap(err)
	}
	b.ended = err == io.EOF
	_ = b.control.SetReadDeadline(time.Time{}) // storing the object may take longer
	return n, err
}

// checkRate records one read of the body, and returns RequestTimeout if the client sends less than minRate bytes per
// second. The rate is averaged over a window of several reads. A window ends when the time spent waiting for the client
// adds up to the stall timeout.
func (b *Body) checkRate(bytesRead int, waited time.Duration) error {
	b.waited += waited
	b.received += int64(bytesRead)
	if b.waited < b.admission.stall {
		return nil
	}

	requiredBytes := int64(b.waited.Seconds()) * minRate
	if b.received < requiredBytes {
		return s3err.RequestTimeout
	}

	// Begin the next window.
	b.waited = 0
	b.received = 0
	return nil
}
