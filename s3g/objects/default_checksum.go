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

// withDefaultChecksum fills in the default checksum algorithm, if the client has not chosen one for the upload.
func withDefaultChecksum(upload client.Upload) client.Upload {
	if uploadExists(&upload) && upload.ChecksumAlgorithm == "" {
		upload.ChecksumAlgorithm = request.DefaultChecksum
		upload.ChecksumType = request.FullObject
	}
	return upload
}

// addDefaultChecksum computes the default checksum, CRC64NVME, for a multipart object whose client has not chosen an
// algorithm. It combines the stored checksums of the listed parts, and puts the result into options.Computed.
func (s *Service) addDefaultChecksum(ctx context.Context, ref client.UploadRef, options *client.CompleteOptions,
	listed []client.Part) error {
	isDefault := func(c client.Checksum) bool { return c.Algorithm == request.DefaultChecksum }
	if slices.ContainsFunc(options.Checksums, isDefault) {
		return nil // the client has sent the value that it expects, so om computes the checksum to verify it
	}

	stored, err := s.findStoredParts(ctx, ref, listed)
	if errors.Is(err, ozerr.NoSuchUpload) {
		return nil // om will report the missing upload, or recognize the retry of a successful completion
	}
	if err != nil {
		return err
	}
	if len(stored) < len(listed) {
		return nil // om will report the missing part
	}
	options.Computed = client.JoinChecksums(request.DefaultChecksum, stored)
	return nil
}

// findStoredParts returns om's records of the wanted parts of an upload, which it matches by number and ETag. If a
// wanted part does not exist, the result ends before that part.
func (s *Service) findStoredParts(ctx context.Context, ref client.UploadRef,
	wanted []client.Part) ([]client.Part, error) {
	var found []client.Part
	// Both lists are sorted by number, so a stored part can only match the first wanted part that is not yet found.
	isNextWanted := func(stored client.Part) bool {
		if len(found) == len(wanted) {
			return false
		}
		next := wanted[len(found)]
		return stored.Number == next.Number && stored.ETag == next.ETag
	}

	after := 0
	for {
		page, err := s.Store.ListParts(ctx, ref, after, request.MaxListKeys)
		if err != nil {
			return nil, err
		}
		for _, stored := range page.Parts {
			if isNextWanted(stored) {
				found = append(found, stored)
			}
			after = stored.Number
		}
		if !page.Truncated {
			return found, nil
		}
	}
}
