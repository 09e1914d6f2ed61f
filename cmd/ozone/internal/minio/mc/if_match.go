// minio-go has no option for the header If-Match on deletions and on the settings of buckets, so the transport adds it.

package mc

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// ifMatchKey is the key of a *string in a context: the quoted ETag on which its writes depend, or "".
type ifMatchKey struct{}

// conditionalWrites sends the ETag in a request's context as If-Match. A GET replaces that ETag by the one it receives.
type conditionalWrites struct{ http.RoundTripper }

func (t conditionalWrites) RoundTrip(r *http.Request) (*http.Response, error) {
	etag, isConditional := r.Context().Value(ifMatchKey{}).(*string)
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	if isConditional && !isRead && *etag != "" {
		r = r.Clone(r.Context())
		r.Header.Set("If-Match", *etag)
	}
	response, err := t.RoundTripper.RoundTrip(r)
	if isConditional && r.Method == http.MethodGet && err == nil && response.Header.Get("ETag") != "" {
		*etag = response.Header.Get("ETag")
	}
	return response, err
}

// editSetting calls edit, which reads one setting of a bucket and writes it back. If somebody else changes the setting
// in between, the write fails, and edit is called again. Other stores send no ETag, so there the last write wins.
func editSetting(ctx context.Context, edit func(context.Context) error) error {
	pauses := ticks.Backoff{First: 10 * time.Millisecond, Longest: time.Second}
	for began := time.Now(); ; {
		err := edit(context.WithValue(ctx, ifMatchKey{}, new(string)))
		if minio.ToErrorResponse(err).Code != minio.PreconditionFailed {
			return err
		}
		if time.Since(began) > time.Minute || !ticks.Sleep(ctx, rand.N(pauses.Next())) {
			return fmt.Errorf("others keep changing this setting, so the command has not changed it: %w", err)
		}
	}
}

// editing turns a command's function into one that runs in editSetting.
func editing(f func(context.Context, target) error) func(context.Context, target) error {
	return func(ctx context.Context, t target) error {
		return editSetting(ctx, func(ctx context.Context) error { return f(ctx, t) })
	}
}
