package buckets

import (
	"bytes"
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// defaultPing is the interval in seconds between lines without events, if the client does not
// specify one.
const defaultPing = 10

// reauthorizeEvery is the interval at which the permissions of a listening caller are checked again.
const reauthorizeEvery = 5 * time.Second

// ListenBucketNotification handles GET ?events, an operation of MinIO. The response does not end.
// It consists of lines of JSON with the changes of the bucket from now on. The events come from om, so they
// include changes that were made through other gateways. Lines without events show that the
// connection works.
func (s *Service) ListenBucketNotification(w http.ResponseWriter, r *request.Request, _ *request.Resource) error {
	filter := client.EventFilter{
		Events: r.Query["events"], Prefix: r.Query.Get("prefix"), Suffix: r.Query.Get("suffix"),
	}
	for _, e := range filter.Events {
		if !strings.HasPrefix(e, "s3:") {
			return s3err.Argument("events", e, "The event '"+e+"' is not supported for notifications")
		}
	}
	seconds, err := strconv.Atoi(r.Query.Get("ping"))
	if err != nil || seconds < 1 {
		seconds = defaultPing
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	unregister := context.AfterFunc(s.listening, cancel) // a stopping gateway must not wait for this response
	defer unregister()
	// The first call only finds the present position, while an error can still be sent as a status.
	_, position, err := s.store.ListenEvents(ctx, r.BucketRef(), filter, client.EventPosition{})
	if err != nil {
		return err
	}
	w.Header()["Content-Type"] = []string{"text/event-stream"}
	w.WriteHeader(http.StatusOK)
	return s.sendEvents(ctx, w, r, filter, position, time.Duration(seconds)*time.Second)
}

// sendEvents writes the events after position until ctx is done, om does not respond, or the caller
// loses the permission to read them.
func (s *Service) sendEvents(ctx context.Context, w http.ResponseWriter, r *request.Request, f client.EventFilter,
	position client.EventPosition, ping time.Duration) error {
	out := http.NewResponseController(w)
	if err := out.Flush(); err != nil {
		return err
	}
	lastSent := time.Now()
	lastAuthorized := time.Now()
	for {
		if time.Since(lastAuthorized) >= reauthorizeEvery {
			if err := s.allowAgain(r); err != nil {
				return err
			}
			lastAuthorized = time.Now()
		}
		records, next, err := s.store.ListenEvents(ctx, r.BucketRef(), f, position)
		switch {
		case ctx.Err() != nil:
			return nil // the client or this gateway has ended the response
		case err != nil:
			return err
		}
		position = next
		// ListenEvents has waited for a while. Without events, an empty list is sent once in each ping interval, to
		// show that the connection works.
		if len(records) == 0 && time.Since(lastSent) < ping {
			continue
		}
		line := append([]byte(`{"Records":[`), bytes.Join(records, []byte(","))...)
		if _, err := w.Write(append(line, "]}\n"...)); err != nil {
			return err
		}
		if err := out.Flush(); err != nil {
			return err
		}
		lastSent = time.Now()
	}
}

// allowAgain authorizes r again, because its user may have been disabled since the request began,
// for example.
func (s *Service) allowAgain(r *request.Request) error {
	r, err := s.access.AuthenticateAgain(r)
	if err != nil {
		return err
	}
	return s.access.Allow(r, new(request.Resource), r.Action, r.KeyRef())
}
