package restore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// compareWithExisting reports whether the destination has an object with the key of original. The error is a conflict
// if that object is not like the original, or if an upload would replace a hidden version.
func (r *objectRestore) compareWithExisting(ctx context.Context, original version) (exists bool, _ error) {
	if !r.existsAtDestination { // in a dry run
		return false, nil
	}
	existing := version{Bucket: r.Into, Key: original.Key}
	header, err := r.lookUp(ctx, existing)
	if s3client.Status(err) == http.StatusNotFound {
		if header.Get("X-Amz-Delete-Marker") != "true" {
			return false, nil
		}
		return false, r.checkNoNullVersion(ctx, existing)
	}
	if err != nil {
		return false, err
	}

	names, err := r.differences(ctx, original, existing.DescribedBy(header))
	if err != nil {
		return true, err
	}
	if len(names) > 0 {
		return true, conflict(strings.Join(names, ", "))
	}
	r.progress.Present.Add(1)
	r.progress.PresentBytes.Add(original.Size)
	return true, nil
}

// lookUp returns the headers of a version at the destination, also together with an error. The error is a conflict if
// the version has SSE-C.
func (r *objectRestore) lookUp(ctx context.Context, v version) (header http.Header, err error) {
	err = r.Retry(ctx, func() error {
		header, err = r.to.Send(ctx, v.Request(http.MethodHead, ""))
		// The response to HEAD does not say why a request is refused.
		if status := s3client.Status(err); status == http.StatusBadRequest || status == http.StatusForbidden {
			header, err = r.to.Send(ctx, v.Request(http.MethodGet, ""))
		}
		return err
	})
	if minio.ToErrorResponse(err).Code == "InvalidRequest" {
		return header, conflict("it is now encrypted with SSE-C")
	}
	return header, err
}

// checkNoNullVersion returns a conflict if a deleted object still has a version with the id "null". While versioning is
// suspended, an upload replaces that version, although the key counts as free.
func (r *objectRestore) checkNoNullVersion(ctx context.Context, deleted version) error {
	// Ask each time, because the owner can suspend it during a restore. Not every key may read it.
	versioning, err := r.to.Setting(ctx, r.Into, "versioning")
	if err == nil && s3client.VersioningStatus(versioning) != minio.Suspended {
		return nil
	}
	deleted.ID = "null"
	_, err = r.lookUp(ctx, deleted)
	switch status := s3client.Status(err); {
	case err == nil:
		return conflict(`versioning is suspended, so an upload would replace the older version "null"`)
	case status == http.StatusNotFound, status == http.StatusMethodNotAllowed: // the latter is a delete marker
		return nil
	}
	return err
}

// differences returns the names of the properties in which an existing object is not like the original.
func (r *objectRestore) differences(ctx context.Context, original, existing version) (names []string, _ error) {
	sameContent, err := r.sameContent(ctx, original, existing)
	if err != nil {
		return nil, err
	}
	if !sameContent {
		return []string{"content"}, nil
	}

	// The checksum depends on how the same content was uploaded, and a rotation changes the name of the KMS key.
	original.Checksum = s3client.Checksum{}
	names = slices.DeleteFunc(original.FixedDifferences(existing), func(name string) bool {
		return strings.EqualFold(name, s3client.EncryptionKey)
	})
	if existing.Tagged {
		err := r.Retry(ctx, func() (err error) {
			existing.Tags, err = r.to.ReadTags(ctx, existing)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	if !maps.Equal(original.Tags, existing.Tags) {
		names = append(names, "tags")
	}
	return names, nil
}

// sameContent reports whether an existing object has the bytes of the original. It reads that object even if the ETags
// are equal, because the store may have lost the bytes. The error is then a conflict.
func (r *objectRestore) sameContent(ctx context.Context, original, existing version) (bool, error) {
	if original.Size != existing.Size {
		return false, nil
	}
	found, err := r.digest(ctx, r.to, existing)
	if err != nil {
		unreadable := conflict("it cannot be read at present: " + s3client.Describe(err))
		return false, cmp.Or[error](r.FatalError(ctx, err), unreadable)
	}
	if original.ETag != "" && original.ETag == existing.ETag {
		return true, nil
	}

	// The ETag also depends on the parts and the encryption, so the content may still be the same.
	wanted, err := r.digest(ctx, r.from, original)
	if err != nil {
		return false, sourceError(err)
	}
	return bytes.Equal(wanted, found), nil
}

// digest reads an object from a store, and returns the SHA-256 of its content.
func (r *objectRestore) digest(ctx context.Context, s *s3client.Client, v version) ([]byte, error) {
	sum := sha256.New()
	err := r.Transfer(ctx, func() error {
		resp, err := s.Do(ctx, v.Request(http.MethodGet, ""))
		if err != nil {
			return err
		}
		sum.Reset()
		_, err = io.Copy(sum, resp.Body)
		return errors.Join(err, resp.Body.Close())
	})
	return sum.Sum(nil), err
}
