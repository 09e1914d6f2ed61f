// An upload that names no checksum algorithm is stored and listed without one, as on AWS. Its parts and its object get
// the default checksum all the same.

package objects

import (
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// withDefaultChecksum returns an upload with the algorithm that applies to it. The zero Upload stays as it is.
func withDefaultChecksum(up client.Upload) client.Upload {
	if up.ID != "" && up.ChecksumAlgorithm == "" {
		up.ChecksumAlgorithm = request.DefaultChecksum
		up.ChecksumType = request.FullObject
	}
	return up
}

// addDefaultChecksum computes the checksum of the object from the stored parts, unless the client expects a value,
// which om then computes. It leaves it to om to report missing parts, and to answer a repeated request.
func (s *Service) addDefaultChecksum(ctx context.Context, ref client.UploadRef, o *client.CompleteOptions,
	listed []client.Part) error {
	isDefault := func(c client.Checksum) bool { return c.Algorithm == request.DefaultChecksum }
	if slices.ContainsFunc(o.Checksums, isDefault) {
		return nil
	}
	var parts []client.Part
	for after, more := 0, true; more; {
		page, err := s.Store.ListParts(ctx, ref, after, 1000)
		if errors.Is(err, ozerr.NoSuchUpload) {
			return nil
		} else if err != nil {
			return err
		}
		for _, p := range page.Parts {
			if len(listed) > 0 && listed[0].Number == p.Number && listed[0].ETag == p.ETag {
				parts = append(parts, p)
				listed = listed[1:]
			}
			after = p.Number
		}
		more = page.Truncated
	}
	if len(listed) == 0 {
		o.Computed = client.JoinChecksums(request.DefaultChecksum, parts)
	}
	return nil
}
