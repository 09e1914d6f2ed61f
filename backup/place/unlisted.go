package place

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// A client can make MinIO keep an object that it does not list, by deleting it with a VersionPurgeStatus. One such
// object hides the folder with its name, and a page full of them ends a listing early. But it still takes up a place
// in a page, and it still makes a common prefix.

// findUnlisted returns ErrHidden if there is such an object between two folders of a listing, or at one of its ends.
func (b *s3Bucket) findUnlisted(ctx context.Context, prefix string, listed []version) error {
	keys := []string{""}
	for i, v := range listed {
		if i+1 == len(listed) || path.Dir(listed[i+1].name) != path.Dir(v.name) || path.Dir(v.name) == prefix ||
			path.Dir(v.name) == "." {
			keys = append(keys, b.prefix+v.name)
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(16)
	for _, key := range slices.Compact(keys) {
		g.Go(func() error { return b.checkSuccessor(ctx, b.prefix+prefix, key) })
	}
	return g.Wait()
}

// checkSuccessor returns ErrHidden if an object with a prefix follows a key, but a page of one does not show it.
func (b *s3Bucket) checkSuccessor(ctx context.Context, prefix, key string) error {
	shown := func() (bool, error) {
		page, err := b.pageOfOne(ctx, prefix, "", key)
		return slices.ContainsFunc(append(page.Versions, page.Markers...), func(encoded string) bool {
			next, _ := url.QueryUnescape(encoded)
			return next > key
		}), err
	}
	if ok, err := shown(); ok || err != nil {
		return err
	}
	last := len(prefix) - 1
	page, err := b.pageOfOne(ctx, prefix[:last], prefix[last:], key)
	if err != nil || len(page.Prefixes) == 0 || (key != "" && page.KeyMarker == "") {
		return err
	}
	if ok, err := shown(); ok || err != nil { // a file may have been added meanwhile
		return err
	}
	return fmt.Errorf(`MinIO does not list the object that follows %s, and %w: remove it from MinIO's disks (%s)`,
		b.address(max(key, prefix)), ErrHidden, seeDocs)
}

// page is a response to ListObjectVersions.
type page struct {
	KeyMarker string
	Versions  []string `xml:"Version>Key"`
	Markers   []string `xml:"DeleteMarker>Key"`
	Prefixes  []string `xml:"CommonPrefixes>Prefix"`
}

// pageOfOne lists what follows a key, for which package minio has no function. The page is empty if the store does not
// answer such requests.
func (b *s3Bucket) pageOfOne(ctx context.Context, prefix, delimiter, after string) (p page, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	query := url.Values{"versions": {""}, "max-keys": {"1"}, "encoding-type": {"url"}, "prefix": {prefix},
		"delimiter": {delimiter}}
	if after != "" {
		query.Set("key-marker", after)
	}
	address := b.address("?" + query.Encode()) // without credentials, nothing can be signed
	if signed, err := b.s3.Presign(ctx, http.MethodGet, b.bucket, "", time.Hour, query); err == nil {
		address = signed.String()
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return p, errors.Unwrap(err) // without the signature
	}
	resp, err := (&http.Client{Transport: b.transport}).Do(req)
	if err != nil {
		return p, errors.Unwrap(err)
	}
	defer resp.Body.Close()
	switch status := resp.StatusCode; {
	case status == http.StatusOK:
		err = xml.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&p)
	case status == http.StatusForbidden, status == http.StatusNotImplemented:
	case status != http.StatusBadRequest || delimiter == "":
		err = errors.New(resp.Status)
	}
	return p, err
}
