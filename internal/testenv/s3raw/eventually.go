package s3raw

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// ErrNotFound stands for the status 404.
var ErrNotFound = errors.New("not found")

// Eventually repeats do until it succeeds or returns 404 (ErrNotFound). After a restart, a cluster may
// return 503 for a while.
func Eventually(ctx context.Context, do func() (int, error)) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	for {
		status, err := do()
		switch {
		case err == nil && status/100 == 2:
			return nil
		case err == nil && status == http.StatusNotFound:
			return ErrNotFound
		case err == nil:
			err = fmt.Errorf("status %d", status)
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(50 * time.Millisecond):
		}
	}
}
