package frontend

import (
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
)

// Writer is the http.ResponseWriter of handlers. It records what has been sent.
type Writer struct {
	http.ResponseWriter

	Status      int       // 0: nothing has been sent
	Started     time.Time // when the headers were sent
	Bytes       int64     // sent of the body
	Abort       bool      // break the connection at the end
	Undelivered bool      // a write to the client has failed
	Vary        []string  // replaces the Vary header when the headers are sent, unless nil
	Isolate     bool      // browsers open the response in a sandbox

	memory  *fairqueue.Grant // see Admission.Admit
	kept    int64            // see KeepMemory
	size    int64            // of the body, 0 if it is unknown
	brief   bool             // memory is released when the response begins; see Demand.Entrance
	request *http.Request
	stream  *stream // of HTTP/2; nil otherwise
	conn    *conn   // of HTTP/1 without TLS; nil otherwise
}

// maxJoined is the largest body that is sent in one write with its headers.
const maxJoined = 16 << 10

// stream disconnects a client that reads an HTTP/2 stream too slowly. In HTTP/1 the connection does
// this (conn.go), but an HTTP/2 stream can be blocked while its connection transfers other bytes.
type stream struct {
	control      *http.ResponseController
	stallTimeout time.Duration
	deadline     time.Time // as last set
}

// NewWriter returns the writer of the response to r, with the headers that every response has.
// id is the request's.
func (a *Admission) NewWriter(w http.ResponseWriter, r *http.Request, id string) *Writer {
	if needsManualContinue(r) {
		w.WriteHeader(http.StatusContinue) // before any header is set, because it would be sent too
	}
	h := w.Header()
	ids := []string{id}
	h["Server"] = serverHeader
	h["X-Amz-Request-Id"] = ids
	h["X-Amz-Id-2"] = ids
	out := &Writer{ResponseWriter: w, request: r}
	out.conn, _ = r.Context().Value(connKey{}).(*conn) // nil with TLS
	if r.ProtoMajor == 2 {
		out.stream = &stream{control: http.NewResponseController(w), stallTimeout: a.stall}
	}
	return out
}

var serverHeader = []string{"Ozone"}

// needsManualContinue reports whether r waits for "100 Continue" although its body is empty.
// net/http then ignores Expect, and botocore waits 60 s before the next request on the
// connection. HTTP/1.0 has no interim responses.
func needsManualContinue(r *http.Request) bool {
	if r.ContentLength != 0 || !r.ProtoAtLeast(1, 1) {
		return false
	}
	return strings.EqualFold(r.Header.Get("Expect"), "100-continue")
}

// NewRequestID returns 16 random hexadecimal digits in capitals, as AWS does. They are not
// secret.
func NewRequestID() string {
	const digits = "0123456789ABCDEF"
	var id [16]byte
	v := rand.Uint64()
	for i := range id {
		id[i] = digits[v&15]
		v >>= 4
	}
	return string(id[:])
}

// ReleaseMemory gives back what the request has got from Admission.Admit.
func (w *Writer) ReleaseMemory() { w.memory.Release() }

// KeepMemory keeps n bytes of the admitted memory until the request ends. It is for what the handler holds while the
// client reads, such as a parsed form, or the state of a response without a length. Call it before WriteHeader.
func (w *Writer) KeepMemory(n int64) { w.kept = n }

// Unwrap implements the interface that http.ResponseController uses.
func (w *Writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// WriteHeader sends the status and the headers. Unless the response is an interim one, such as 100 Continue, it also
// records that the response has started, and releases the memory that the request no longer needs.
func (w *Writer) WriteHeader(status int) {
	if isFinal := status >= http.StatusOK; isFinal {
		w.Status = status
		w.Started = time.Now()
		w.finishHeaders(status)
		w.size = w.bodySize()

		// A slow client can take long to receive the response. During that time, the request holds only enough of its
		// memory reservation for the body and for what the handler has asked to keep.
		w.memory.ShrinkTo(w.size + w.kept)
		if w.brief {
			w.ReleaseMemory()
		}
	}

	// Some clients expect header names to be capitalized as on AWS. That is impossible in HTTP/2, which sends all
	// header names in lower case.
	if isHTTP2 := w.stream != nil; isHTTP2 {
		w.ResponseWriter.WriteHeader(status)
		return
	}
	writeHeaderAsAWS(w.ResponseWriter, status)
}

// finishHeaders makes the last changes to the headers that the handler has set, just before they are sent.
func (w *Writer) finishHeaders(status int) {
	if status == http.StatusServiceUnavailable {
		SetRetryAfter(w.Header())
	}
	if w.Vary != nil {
		w.Header()["Vary"] = w.Vary
	}
	if w.Isolate {
		isolate(w.Header()) // makes browsers open the response in a sandbox, depending on its Content-Type
	}
	if status == http.StatusNotModified {
		// This response has no body. The handler has set a Content-Type only because isolate needs it.
		delete(w.Header(), "Content-Type")
	}
}

// bodySize returns the size of the response's body. All responses with a body state its length.
func (w *Writer) bodySize() int64 {
	if w.request.Method == http.MethodHead {
		return 0
	}
	n, _ := strconv.ParseInt(w.Header().Get("Content-Length"), 10, 64) // 0 without one
	return n
}

// Write sends bytes of the body.
func (w *Writer) Write(p []byte) (n int, err error) {
	if w.Status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	isWholeBody := w.Bytes == 0 && int64(len(p)) == w.size
	goesWithHeaders := isWholeBody && len(p) <= maxJoined // which saves a system call
	switch {
	case w.stream != nil: // HTTP/2
		n, err = w.stream.write(w.ResponseWriter, p)
	case w.conn != nil && goesWithHeaders:
		w.conn.join(func() { n, err = w.ResponseWriter.Write(p) })
	default:
		n, err = w.ResponseWriter.Write(p)
	}
	w.Bytes += int64(n)
	w.Undelivered = w.Undelivered || err != nil
	return n, err
}

// write writes p to an HTTP/2 stream, and fails if the client reads too slowly.
//
// A single deadline for all of p would be too short for a large p. So p is written in pieces, each small enough that a
// client at the lowest accepted rate, minRate bytes per second, receives it in time.
func (s *stream) write(w http.ResponseWriter, p []byte) (written int, err error) {
	timePerPiece := s.stallTimeout / 2
	pieceSize := max(1, int(timePerPiece.Seconds()*minRate))
	for {
		// Extend the deadline only if it leaves too little time for the next piece.
		if now := time.Now(); s.deadline.Sub(now) < timePerPiece {
			s.deadline = now.Add(s.stallTimeout)
			_ = s.control.SetWriteDeadline(s.deadline) // HTTP/2 streams always support deadlines
		}

		end := min(len(p), written+pieceSize)
		n, err := w.Write(p[written:end])
		written += n
		if err != nil || written >= len(p) {
			return written, err
		}
	}
}
