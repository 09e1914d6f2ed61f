package s3client

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// Retry calls f until it succeeds, fails for a permanent reason, or the patience is exhausted.
func (c *Copier) Retry(ctx context.Context, f func() error) error {
	end := time.Now().Add(c.patience)
	backoff := ticks.Backoff{First: 100 * time.Millisecond, Longest: c.patience}
	for {
		err := f()
		pause := backoff.Next()
		if err == nil || !IsTemporary(err) {
			return err
		}
		timeIsUp := ctx.Err() != nil || time.Now().Add(pause).After(end)
		if timeIsUp || !ticks.Sleep(ctx, pause) {
			return err
		}
	}
}

// IsTemporary reports whether the same request may succeed if it is repeated.
func IsTemporary(err error) bool {
	var response minio.ErrorResponse
	var admin *api.Error
	var refusal Refusal
	var ofFile *fs.PathError
	switch {
	case errors.Is(err, api.ErrNoAPI), errors.As(err, &refusal), errors.As(err, &ofFile):
		return false
	case errors.As(err, &admin):
		return admin.Status >= http.StatusInternalServerError && admin.Status != http.StatusNotImplemented
	case !errors.As(err, &response):
		return true // the connection failed
	}
	switch response.Code {
	case "BadDigest", "RequestTimeout", "IncompleteBody":
		return true
	}
	switch response.StatusCode {
	case http.StatusTooManyRequests:
		return true
	case http.StatusNotImplemented, http.StatusInsufficientStorage:
		return false
	}
	return response.StatusCode >= http.StatusInternalServerError
}
