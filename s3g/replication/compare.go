package replication

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// Only a new write here replaces what a client may have written at the target. Anything else compares the two first.
// In this file, there are the headers of the object at the target.

const errNewer = refusal("the target has a newer object: delete it there, or write this one again")

// newerThere reports whether the object at the target may have been written after this version.
func (v *version) newerThere(there http.Header) bool {
	date, err := http.ParseTime(there.Get("Last-Modified"))
	return err != nil || !date.Before(v.Modified.Truncate(time.Second))
}

// isCopy reports whether the headers show that the target has the content.
func (v *version) isCopy(there http.Header) bool {
	// An id stands for the content, whose ETag a store may change when it encrypts it.
	hasID := v.id != "" && v.id != "null"
	return (there.Get("Etag") == request.Quote(v.ETag) || (hasID && there.Get(request.SSEHeader) != "")) &&
		v.sameForm(there) && (hasID || v.sameMetadata(there))
}

// sameForm reports whether the object at the target has the size of the version, and is encrypted if that is.
func (v *version) sameForm(there http.Header) bool {
	return there.Get("Content-Length") == strconv.FormatInt(v.Size, 10) &&
		(v.Encryption == nil || there.Get(request.SSEHeader) != "")
}

// sameMetadata reports whether the object at the target has the metadata of the version, and no other.
func (v *version) sameMetadata(there http.Header) bool {
	own := v.metadataHeader()
	for _, h := range []http.Header{own, there} {
		for name := range h {
			compared := strings.HasPrefix(name, "X-Amz-Meta-") || name == "Cache-Control" || own[name] != nil ||
				(strings.HasPrefix(name, "Content-") && name != "Content-Length" && name != "Content-Security-Policy")
			dropped := name == "X-Amz-Website-Redirect-Location" && there[name] == nil // MinIO does not keep it
			if compared && !dropped && own.Get(name) != there.Get(name) {
				return false
			}
		}
	}
	return true
}

// compareContent returns errNewer unless the object at the target is a copy that only has another ETag, as it may if
// it is encrypted or has other parts. To find that out, it reads both.
func (v *version) compareContent(ctx context.Context, there http.Header) error {
	if !v.sameForm(there) || !v.sameMetadata(there) {
		return errNewer
	} else if v.Size == 0 {
		return nil
	}
	release, err := v.reserveBuffers(ctx, v.Size)
	if err != nil {
		return err
	}
	defer release()
	own, err := v.Service.Encryption.Read(ctx, v.Object, nil, 0, v.Size)
	if err != nil {
		return err
	}
	ours, theirs := sha256.New(), sha256.New()
	_, err = io.Copy(ours, own)
	if err := errors.Join(err, own.Close()); err != nil {
		return err
	}
	other, err := v.get(ctx, "")
	if err != nil {
		return err
	}
	defer other.Close()
	if _, err = io.Copy(theirs, other); err == nil && !bytes.Equal(ours.Sum(nil), theirs.Sum(nil)) {
		return errNewer
	}
	return err
}

// compareTags fails unless the copy has the tags of the version. Tags have no date that would tell the newer ones.
func (v *version) compareTags(ctx context.Context) error {
	doc, err := v.get(ctx, "tagging")
	if err != nil {
		return err
	}
	defer doc.Close()
	var tagging struct {
		Set []tag `xml:"TagSet>Tag"`
	}
	err = xml.NewDecoder(io.LimitReader(doc, maxDocument)).Decode(&tagging)
	tags := map[string]string{}
	for _, t := range tagging.Set {
		tags[t.Key] = t.Value
	}
	if err == nil && !maps.Equal(tags, v.Meta.Tags) {
		return refusal("the target has other tags, which may be newer: set the right ones here")
	}
	return err
}

// get returns the content of the object at the target, or one of its documents.
func (v *version) get(ctx context.Context, document string) (io.ReadCloser, error) {
	r := s3client.Request{Method: http.MethodGet, Bucket: v.target.Load().Bucket, Key: v.key, Query: v.query(),
		Header: notProxied()}
	if r.Header.Set("Accept-Encoding", "identity"); document != "" {
		r.Query.Set(document, "")
	}
	resp, err := v.remote.Do(ctx, r)
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}
