package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// traceStream is the result of the operation trace: the caller may receive the stream of all requests.
type traceStream struct{}

func trace(*call) (any, error) { return traceStream{}, nil }

// AddRequest sends a request that has ended to those who follow the requests, and keeps it if it has failed.
func (s *Service) AddRequest(o *request.Outcome) { s.followers.add(o, s.Access.Secure) }

// EndStreams ends the streams of requests, which would keep the gateway from stopping.
func (s *Service) EndStreams() { s.followers.end() }

// checkFollower is the interval at which the permissions of a follower are checked again.
const checkFollower = 5 * time.Second

// So many requests and bytes are kept for a slow follower, who is charged for them. It misses the requests after them.
const (
	maxUnsent      = 1000
	maxUnsentBytes = 2 << 20
)

// keptFailures is how many failed requests the gateway keeps for the console. With maxRowText, they take at most about
// a megabyte.
const keptFailures = 100

// follower is a caller of "mc admin trace", or the console's page Requests.
type follower struct {
	isConsole  bool // it gets rows instead of MinIO's entries, and is told what it has missed
	onlyFailed bool
	unsent     atomic.Int64 // bytes
	missed     atomic.Int64 // requests, since the follower was last told
}

// followers are the callers who follow the requests to this gateway with "mc admin trace".
type followers struct {
	mu           sync.Mutex
	byChannel    map[chan []byte]*follower
	hasFollowers atomic.Bool // so that requests are not delayed without followers
	ended        bool
	failures     []*traceRow // the latest, the oldest first
}

// follow returns a channel that receives each request when it has ended, as a line of JSON, until leave is called.
// The console also gets the earlier failures. Each failure is either among those or sent to the channel.
func (s *followers) follow(f *follower) (earlier []*traceRow, lines chan []byte, leave func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byChannel == nil {
		s.byChannel = map[chan []byte]*follower{}
	}
	lines = make(chan []byte, maxUnsent)
	if s.ended {
		close(lines)
		return nil, lines, func() {}
	}
	s.byChannel[lines] = f
	s.hasFollowers.Store(true)
	if f.isConsole {
		earlier = slices.Clone(s.failures)
	}
	return earlier, lines, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.byChannel, lines)
		s.hasFollowers.Store(len(s.byChannel) > 0)
	}
}

// end ends the streams of all followers.
func (s *followers) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	for lines := range s.byChannel {
		close(lines)
		delete(s.byChannel, lines)
	}
}

// add sends a request that has ended to the followers, and keeps it if it has failed.
func (s *followers) add(o *request.Outcome, secure bool) {
	if !s.hasFollowers.Load() && !hasFailed(o) {
		return
	}
	row := newTraceRow(o, secure)
	rowLine := sync.OnceValue(func() []byte { return jsonLine(row) })
	minioLine := sync.OnceValue(func() []byte { return jsonLine(traceEntry(o)) })
	if s.hasFollowers.Load() { // encode outside the lock, for which other requests wait
		rowLine()
		minioLine()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	// The console asks for many settings that do not exist, and mounts break off a download at each seek.
	isRoutine := row.OfConsole || o.ClientHasGone()
	if row.Failed && !isRoutine {
		if len(s.failures) == keptFailures {
			s.failures = slices.Delete(s.failures, 0, 1)
		}
		s.failures = append(s.failures, row)
	}
	for lines, f := range s.byChannel {
		unwanted := f.onlyFailed && o.Status < http.StatusBadRequest
		if unwanted {
			continue
		}
		line := minioLine()
		if f.isConsole {
			line = rowLine()
		}
		if f.unsent.Load() >= maxUnsentBytes {
			f.missed.Add(1)
			continue
		}
		select {
		case lines <- line:
			f.unsent.Add(int64(len(line)))
		default: // a slow follower misses the request, instead of delaying it
			f.missed.Add(1)
		}
	}
}

func jsonLine(entry any) []byte {
	line, _ := json.Marshal(entry) // rows and entries have only values that JSON can encode
	return append(line, '\n')
}

// traceTypeS3 is the number that MinIO's clients use for requests to S3.
const traceTypeS3 = 4

// traceEntry returns a request in the form of MinIO's API, without secrets.
func traceEntry(o *request.Outcome) any {
	type object = map[string]any
	return object{
		"type": traceTypeS3, "nodename": o.ReceivedHost(), "funcname": "s3." + o.Op, "time": o.Start,
		"path": o.Path(), "dur": o.Took, "error": o.Reason(),
		"http": object{
			"request": object{
				"time": o.Start, "proto": o.Proto, "method": o.Method(), "path": o.Path(),
				"rawquery": o.Query(), "headers": o.Headers(), "client": o.Remote(),
			},
			"response": object{"time": o.Start.Add(o.Took), "headers": o.ResponseHeaders(), "statuscode": o.Status},
			"stats": object{"inputbytes": max(o.ContentLength, 0), "outputbytes": o.Sent, "latency": o.Took,
				"timetofirstbyte": o.UntilResponse},
		},
	}
}

// streamTrace serves "mc admin trace": it writes a line of JSON to the client for each request that this gateway
// finishes. It runs until the client disconnects, the gateway stops, or the caller loses the permission to trace.
func (c *call) streamTrace(w http.ResponseWriter, op *operation) error {
	f := &follower{onlyFailed: strings.EqualFold(c.Query.Get("err"), "true"), isConsole: c.Query.Has("ozone-rows")}
	earlier, lines, leave := c.followers.follow(f)
	defer leave()
	// Lines queue up if the client reads slowly. Keep that much of the gateway's memory budget for the whole stream.
	c.received.Writer.KeepMemory(maxUnsentBytes)
	w.Header()["Content-Type"] = []string{"text/event-stream"}
	w.WriteHeader(http.StatusOK)
	for _, row := range earlier {
		if _, err := w.Write(jsonLine(row)); err != nil {
			return err
		}
	}
	permissionCheck := time.Tick(checkFollower)
	out := http.NewResponseController(w)
	for {
		if err := out.Flush(); err != nil {
			return err
		}
		line := []byte("\n") // after a permission check, this empty line serves as a keep-alive
		select {
		case next, open := <-lines:
			if !open {
				return nil
			}
			line = next
			f.unsent.Add(-int64(len(line)))
		case <-permissionCheck:
			if err := c.reauthorizeTrace(op); err != nil {
				return err
			}
		case <-c.ctx.Done():
			return nil
		}
		if f.isConsole && f.missed.Load() > 0 {
			line = fmt.Appendf(nil, "%s{\"missed\":%d}\n", line, f.missed.Swap(0))
		}
		if _, err := w.Write(line); err != nil {
			return err
		}
	}
}

// reauthorizeTrace returns an error if the caller of a running trace has lost the credentials or the permission for it.
func (c *call) reauthorizeTrace(traceOp *operation) error {
	r, err := c.Access.AuthenticateAgain(c.received)
	if err != nil {
		return err
	}

	// c holds the rights that the caller had when the trace began. A new call has the current ones.
	fresh := c.newCall(r)
	_, err = fresh.parseAndAuthorize(traceOp)
	return fresh.minioError(err)
}
