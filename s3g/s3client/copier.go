package s3client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/semaphore"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// Copier is what a command needs that copies many objects into Mini Ozone. It limits, repeats and counts the transfers,
// and tells the failure of one object from that of a store.
type Copier struct {
	task     string // "import" or "restore"
	from, to *Client
	slots    *semaphore.Weighted // one for each transfer
	patience time.Duration
	progress *transfer.Progress
}

// NewCopier returns a Copier for threads transfers at a time. from is nil if the source is no store. patience is how
// long a request that fails for a temporary reason is repeated; 0 means 20 seconds.
func NewCopier(task string, from, to *Client, threads int, patience time.Duration, p *transfer.Progress) *Copier {
	return &Copier{task: task, from: from, to: to, slots: semaphore.NewWeighted(int64(threads)),
		patience: cmp.Or(patience, 20*time.Second), progress: p}
}

// Transfer calls f, which copies bytes, when a slot is free, and again after temporary errors.
func (c *Copier) Transfer(ctx context.Context, f func() error) error {
	return c.Retry(ctx, func() error {
		if err := c.slots.Acquire(ctx, 1); err != nil {
			return err
		}
		defer c.slots.Release(1)
		return f()
	})
}

// PutWithProgress passes a body to put, and adds its bytes to the progress. If put fails because the source could not
// be read, the error names the source.
func (c *Copier) PutWithProgress(body Body, put func(Body) error) error {
	counted := &countingReader{r: body.Reader, total: &c.progress.CopiedBytes}
	body.Reader = counted
	err := put(body)
	if err == nil {
		return nil
	}
	c.progress.CopiedBytes.Add(-counted.n.Load()) // a retry counts them again
	switch cause := counted.err.Load(); {
	case cause == nil:
		return err
	case c.from == nil: // the errors of a folder name their file
		return *cause
	default:
		return fmt.Errorf("%w: %w", cmp.Or(c.from.ErrUnreadable, errors.New(c.from.URL)), *cause)
	}
}

// countingReader counts what is read from r. The transport may still read when a request has
// failed, hence the atomic fields.
type countingReader struct {
	r     io.Reader
	n     atomic.Int64
	total *atomic.Int64
	err   atomic.Pointer[error]
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n.Add(int64(n))
	c.total.Add(int64(n))
	if err != nil && err != io.EOF {
		c.err.Store(new(err))
	}
	return n, err
}

// CheckReachable returns an error if one of the stores does not answer, or refuses the credentials.
func (c *Copier) CheckReachable(ctx context.Context) error {
	for _, s := range []*Client{c.from, c.to} {
		if s == nil {
			continue
		}
		_, err := s.Core.ListBuckets(ctx)
		noResponse := err != nil && Status(err) == 0
		if noResponse || failsAllRequests(err) { // a key may lack the right to list buckets, and work all the same
			return c.storeError(s, err)
		}
	}
	return nil
}

// FatalError examines the error of a failed request. It returns nil if other requests can still succeed, and otherwise
// the error with which the command ends.
func (c *Copier) FatalError(ctx context.Context, err error) error {
	_, isRefusal := errors.AsType[Refusal](err) // concerns only one object
	switch {
	case ctx.Err() != nil:
		return c.DestinationError(ctx.Err())
	case failsAllRequests(err):
		// One of the stores refuses the credentials or is full. If both still serve reads, a write must have failed,
		// and only the destination is written to.
		return cmp.Or(c.CheckReachable(ctx), c.DestinationError(err))
	case Status(err) == 0 && !isRefusal: // there was no response, so a store may be down
		return c.CheckReachable(ctx)
	}
	return nil
}

// IsFatal reports whether the command itself has created err in order to stop. Only those errors have the type
// *ozerr.Error; a failed request yields an S3 error or a network error.
func IsFatal(err error) bool {
	_, isOurs := errors.AsType[*ozerr.Error](err)
	return isOurs
}

// failsAllRequests reports whether all further requests would fail in the same way.
func failsAllRequests(err error) bool {
	e, _ := errors.AsType[minio.ErrorResponse](err)
	switch e.Code {
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken", "InvalidToken", "RequestTimeTooSkewed":
		return true
	}
	return e.StatusCode == http.StatusInsufficientStorage
}

// SourceError turns the error of a request to the source into the error with which the command ends.
func (c *Copier) SourceError(err error) error { return c.storeError(c.from, err) }

// DestinationError is like SourceError. It adds advice where the cause is likely to be a mistake in the command.
func (c *Copier) DestinationError(err error) error { return c.storeError(c.to, err) }

func (c *Copier) storeError(failed *Client, err error) error {
	if errors.Is(err, context.Canceled) {
		return ozerr.Wrap(ozerr.Canceled, err, "the %s was interrupted. Run the same command again to continue", c.task)
	}
	if isFolder := failed == nil; isFolder {
		return ozerr.Wrap(ozerr.Unavailable, err, "the source")
	}

	code := ozerr.Unavailable
	reason := Describe(err)
	switch status := Status(err); {
	case status == http.StatusInsufficientStorage:
		code = ozerr.DiskFull
	case failsAllRequests(err):
		code = ozerr.PermissionDenied
		if failed == c.to && status == http.StatusForbidden {
			reason += " The keys for Mini Ozone come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
		}
	case failed == c.to && status == 0: // no response
		reason += "; --endpoint is the address of Mini Ozone, such as http://localhost:9000 for \"ozone server\""
	}
	return ozerr.Wrap(code, errors.New(reason), "%s", failed.URL)
}
