package objects

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// checkUploadCondition evaluates If-Match and the like for a request that begins an upload or adds a part. Clients
// that split a PUT repeat its conditions there, so they are about the object that the upload would replace. Only those
// of CompleteMultipartUpload are atomic with that replacement.
func (s *Service) checkUploadCondition(r *request.Request, on *request.Resource) error {
	c, err := request.WriteCondition(r.Header)
	etags := slices.Concat(c.IfMatch, c.IfNoneMatch)
	hasDate := !c.IfModifiedSince.IsZero() || !c.IfUnmodifiedSince.IsZero()
	isConditional := hasDate || len(etags) > 0
	if err != nil || !isConditional {
		return err
	}
	if err := s.Access.AllowETags(r, on, r.CurrentRef(), etags); err != nil {
		return err
	}
	current, err := s.Store.StatObject(r.Context(), r.CurrentRef(), r.ExpectedOwner(on))
	switch {
	case storage.Absent(err) && c.IfMatch == nil:
		return nil
	case storage.Absent(err):
		return ozerr.KeyNotFound // as for a PUT
	case err != nil:
		return err
	}
	if failed := request.FailedCondition(c, &current); failed != "" {
		return s3err.PreconditionFailed.WithField("Condition", failed)
	}
	return nil
}
