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

// addDefaultChecksum sets o.Computed to the object's default checksum, CRC64NVME, which it joins from the stored parts
// that the client has listed. If the client expects a value of that algorithm, om computes it instead. A missing part
// or upload is no error here: om reports it, or recognises a repeated request.
func (s *Service) addDefaultChecksum(ctx context.Context, ref client.UploadRef, o *client.CompleteOptions,
	listed []client.Part) error {
	isDefault := func(c client.Checksum) bool { return c.Algorithm == request.DefaultChecksum }
	if slices.ContainsFunc(o.Checksums, isDefault) {
		return nil
	}
	var parts []client.Part
	after := 0
	for {
		page, err := s.Store.ListParts(ctx, ref, after, request.MaxListKeys)
		if errors.Is(err, ozerr.NoSuchUpload) {
			return nil
		} else if err != nil {
			return err
		}
		// Both lists are sorted by number, but the client may leave stored parts out.
		for _, p := range page.Parts {
			isNextListed := len(listed) > 0 && listed[0].Number == p.Number
			if isNextListed && listed[0].ETag == p.ETag {
				parts = append(parts, p)
				listed = listed[1:]
			}
			after = p.Number
		}
		if !page.Truncated {
			break
		}
	}
	if len(listed) == 0 { // every listed part was found
		o.Computed = client.JoinChecksums(request.DefaultChecksum, parts)
	}
	return nil
}
